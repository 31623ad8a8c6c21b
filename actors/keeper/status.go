package keeper

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"sluice.internal/sluice.git/limits"
)

// Status is the state of a bucket on one node, as nodes exchange it. It is only a hint:
// safety does not depend on it.
type Status struct {
	Owned    int `json:"owned"`
	Open     int `json:"open"`
	InUse    int `json:"in_use"`
	Waiting  int `json:"waiting"`
	OldestMS int `json:"oldest_wait_ms"`
	Spare    int `json:"spare"`
	Borrowed int `json:"borrowed"`
	Lent     int `json:"lent"`
	// The remaining fields are defined by [limits.Need].
	Tenants   int `json:"tenants,omitempty"`
	Keys      int `json:"keys,omitempty"`
	Kept      int `json:"kept,omitempty"`
	StalledMS int `json:"stalled_ms,omitempty"`
	Reserve   int `json:"reserve,omitempty"`

	// Paused counts the clients that wait for the end of a pause. They need no slot, so Waiting omits them.
	Paused int `json:"paused,omitempty"`
}

// errStatus means that bytes from another node are not a Status.
var errStatus = errors.New("keeper: invalid status")

// StatusOf returns the status to publish for a bucket.
func StatusOf(b limits.BucketView) Status {
	return Status{
		Owned: b.Owned, Open: b.Open, InUse: b.InUse, Waiting: b.Waiting, OldestMS: int(b.Oldest.Milliseconds()),
		Spare: b.Spare, Borrowed: b.Borrowed, Lent: b.Lent, Tenants: b.Tenants, Keys: b.Keys,
		Kept: b.Kept, StalledMS: int(b.Stalled.Milliseconds()), Reserve: int(b.Reserve),
	}
}

func (s Status) need() limits.Need {
	return limits.Need{
		Slots: s.InUse + s.Waiting, Tenants: s.Tenants, Keys: s.Keys, Kept: s.Kept, Owned: s.Owned,
		Usable: max(s.Owned-s.Lent+s.Borrowed, 0), Reserve: limits.ReserveState(s.Reserve),
		Waited: time.Duration(s.OldestMS) * time.Millisecond, Stalled: time.Duration(s.StalledMS) * time.Millisecond,
	}
}

// Encode returns s as a compact JSON array.
func (s Status) Encode() []byte {
	b := append(make([]byte, 0, 32), '[')
	for _, n := range [...]int{s.Owned, s.Open, s.InUse, s.Waiting, s.OldestMS, s.Spare, s.Borrowed, s.Lent, s.Tenants, s.Keys, s.Kept, s.StalledMS, s.Reserve, s.Paused} {
		b = append(strconv.AppendInt(b, int64(n), 10), ',')
	}
	b[len(b)-1] = ']'
	return b
}

// DecodeStatus parses the output of Encode, ignoring extra numbers from later versions.
// The error wraps [errStatus].
func DecodeStatus(b []byte) (Status, error) {
	// Every node decodes every peer's changes, so this avoids the cost of encoding/json.
	list, opened := bytes.CutPrefix(b, []byte("["))
	list, closed := bytes.CutSuffix(list, []byte("]"))
	if !opened || !closed {
		return Status{}, fmt.Errorf("%w: not an array", errStatus)
	}
	var n [14]int
	count := 0
	for text := range bytes.SplitSeq(list, []byte(",")) {
		x, err := strconv.Atoi(string(bytes.TrimSpace(text)))
		if err != nil || x < 0 {
			return Status{}, fmt.Errorf("%w: element %d is not a count", errStatus, count+1)
		}
		if count < len(n) {
			n[count] = x
		}
		count++
	}
	if count < len(n) {
		return Status{}, fmt.Errorf("%w: %d numbers", errStatus, count)
	}
	return Status{n[0], n[1], n[2], n[3], n[4], n[5], n[6], n[7], n[8], n[9], n[10], n[11], n[12], n[13]}, nil
}
