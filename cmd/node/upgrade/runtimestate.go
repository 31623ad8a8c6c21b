package upgrade

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// runtimeState holds the changes that operators have made on the console.
type runtimeState struct {
	Disabled     []string        `json:"disabled,omitempty"` // bucket ids in lower case
	Pauses       json.RawMessage `json:"pauses"`             // pauses of clients, as opposed to buckets
	Moves        []byte          `json:"moves,omitempty"`
	BucketOrders json.RawMessage `json:"bucket_orders,omitempty"`
}

func (c *Coordinator) runtimeState() runtimeState {
	var s runtimeState
	s.Pauses, s.Moves = c.status.Pauses.Export()
	s.BucketOrders = c.status.Pauses.ExportBuckets()
	for _, b := range c.status.Buckets() {
		if b.Disabled.Load() {
			s.Disabled = append(s.Disabled, strings.ToLower(b.ID))
		}
	}
	return s
}

func (c *Coordinator) restore(s runtimeState) error {
	for _, b := range c.status.Buckets() {
		b.Disabled.Store(slices.Contains(s.Disabled, strings.ToLower(b.ID)))
	}
	return errors.Join(c.status.Pauses.ImportBuckets(s.BucketOrders), c.status.Pauses.Import(s.Pauses, s.Moves))
}
