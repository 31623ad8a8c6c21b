package keeper

import (
	"iter"
	"maps"
	"testing"
	"time"
)

// fakeExpiry is a slotExpiry whose active buckets and times a test sets.
type fakeExpiry struct {
	active     map[string]time.Duration
	validUntil time.Duration
}

func (f *fakeExpiry) Active() iter.Seq[string]          { return maps.Keys(f.active) }
func (f *fakeExpiry) Until(bucket string) time.Duration { return f.active[bucket] }
func (f *fakeExpiry) ValidUntil() time.Duration         { return f.validUntil }

func TestRenewalReachesBucketsAtRest(t *testing.T) {
	const guard = 2
	var now time.Duration
	s := newRegistry(func() time.Duration { return now })
	s.publishSlotExpiry(&fakeExpiry{map[string]time.Duration{"owned": 10 - guard, "borrowed": 5, "empty": 0}, 10}, guard)
	s.publishSlotExpiry(&fakeExpiry{map[string]time.Duration{"borrowed": 5}, 20}, guard)
	for bucket, until := range map[string]time.Duration{"owned": 20 - guard, "borrowed": 5, "empty": 0, "unknown": 0} {
		for now = 0; now < 25; now++ {
			if got := s.Admit(bucket)(); got != (now < until) {
				t.Errorf("bucket %s at time %d: admitted is %v", bucket, now, got)
			}
		}
	}
}
