package upgrade

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
)

// runtimeState holds the changes that operators have made on the console.
type runtimeState struct {
	Paused   []string        `json:"paused,omitempty"` // bucket ids in lower case
	Disabled []string        `json:"disabled,omitempty"`
	Pauses   json.RawMessage `json:"pauses"` // pauses of clients, as opposed to buckets
	Moves    []byte          `json:"moves,omitempty"`
}

func (c *Coordinator) runtimeState() runtimeState {
	var s runtimeState
	s.Pauses, s.Moves = c.status.Pauses.Export()
	for _, b := range c.status.Buckets() {
		if b.Gauges.Paused.Load() == 1 {
			s.Paused = append(s.Paused, strings.ToLower(b.ID))
		}
		if b.Disabled.Load() {
			s.Disabled = append(s.Disabled, strings.ToLower(b.ID))
		}
	}
	return s
}

func (c *Coordinator) restore(s runtimeState) error {
	for _, b := range c.status.Buckets() {
		id := strings.ToLower(b.ID)
		var order bucket.Msg = bucket.Resume{}
		if slices.Contains(s.Paused, id) {
			order = bucket.Pause{}
		}
		if err := b.Governor.Tell(order); err != nil {
			return fmt.Errorf("bucket %s: %w", b.ID, err)
		}
		b.Disabled.Store(slices.Contains(s.Disabled, id))
	}
	return c.status.Pauses.Import(s.Pauses, s.Moves)
}
