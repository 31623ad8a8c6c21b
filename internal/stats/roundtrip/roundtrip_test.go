package roundtrip

import (
	"fmt"
	"maps"
	"testing"
)

type tally struct {
	counts map[string]int
	name   string
}

func (t tally) Inc() { t.counts[t.name]++ }

func TestSeriesAreCreatedOnFirstUse(t *testing.T) {
	counts, created := map[string]int{}, 0
	c := NewCounters(func(p Purpose, waited bool) Counter {
		created++
		return tally{counts, fmt.Sprint(p, " ", waited)}
	})
	c.Count(Setup, true)
	c.Count(Setup, true)
	c.Count(Setup, false)
	c.Count(Probe, true)
	(*Counters)(nil).Count(Setup, true)
	if want := map[string]int{"setup true": 2, "setup false": 1, "probe true": 1}; !maps.Equal(counts, want) || created != len(want) {
		t.Errorf("counted %v in %d series, want %v", counts, created, want)
	}
}
