package upgrade

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"sluice.internal/sluice.git/cluster/pause"
)

// runtimeState holds the changes that operators have made on the console.
type runtimeState struct {
	Paused   []string        `json:"paused,omitempty"` // bucket ids in lower case
	Disabled []string        `json:"disabled,omitempty"`
	Pauses   json.RawMessage `json:"pauses"` // pauses of clients, as opposed to buckets
	Moves    []byte          `json:"moves,omitempty"`
	// BucketOrders replaces Paused, except for release 0.19.0, which omits and ignores it.
	BucketOrders json.RawMessage `json:"bucket_orders,omitempty"`
}

func (c *Coordinator) runtimeState() runtimeState {
	var s runtimeState
	s.Pauses, s.Moves = c.status.Pauses.Export()
	s.BucketOrders = c.status.Pauses.ExportBuckets()
	for _, b := range c.status.Buckets() {
		if c.status.Pauses.BucketPaused(b.Name()) {
			s.Paused = append(s.Paused, strings.ToLower(b.ID))
		}
		if b.Disabled.Load() {
			s.Disabled = append(s.Disabled, strings.ToLower(b.ID))
		}
	}
	return s
}

func (c *Coordinator) restore(s runtimeState) error {
	paused := map[pause.BucketName]bool{}
	for _, b := range c.status.Buckets() {
		id := strings.ToLower(b.ID)
		paused[b.Name()] = slices.Contains(s.Paused, id) || slices.Contains(s.Paused, strings.ToLower(b.FormerID))
		b.Disabled.Store(slices.Contains(s.Disabled, id))
	}
	if s.BucketOrders == nil {
		c.status.Pauses.InheritBuckets(paused)
	}
	return errors.Join(c.status.Pauses.ImportBuckets(s.BucketOrders), c.status.Pauses.Import(s.Pauses, s.Moves))
}
