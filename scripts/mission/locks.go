package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

const module = "sluice.internal/sluice.git/"

// lockWaits maps a function that unlocks a mutex to the time for which other goroutines have waited for that.
type lockWaits map[string]time.Duration

// lockWaits reads the mutex profiles of all nodes.
func (f *fleet) lockWaits(ctx context.Context) (lockWaits, error) {
	waits := lockWaits{}
	for _, n := range f.nodes {
		profile, err := n.Get(ctx, n.Ports.Health, "/debug/pprof/mutex?debug=1")
		if err == nil {
			err = waits.add(string(profile))
		}
		if err != nil {
			return nil, err
		}
	}
	return waits, nil
}

// add adds a mutex profile in Go's text format. A sample counts for the innermost function of Sluice in its
// stack. Samples without one, which are of the runtime's own locks, are left out.
func (w lockWaits) add(profile string) error {
	var cyclesPerSecond, cycles float64
	_, header, _ := strings.Cut(profile, "cycles/second=")
	if _, err := fmt.Sscan(header, &cyclesPerSecond); err != nil {
		return errors.New("the response is not a mutex profile")
	}
	for line := range strings.Lines(profile) {
		switch fields := strings.Fields(line); {
		case len(fields) > 2 && fields[2] == "@": // CYCLES COUNT @ ADDRESS...
			if _, err := fmt.Sscan(fields[0], &cycles); err != nil {
				return fmt.Errorf("mutex profile: %q: %w", line, err)
			}
		case len(fields) > 2 && strings.HasPrefix(fields[2], module) && cycles > 0: // # ADDRESS FUNCTION+OFFSET FILE
			function, _, _ := strings.Cut(path.Base(fields[2]), "+")
			w[function] += time.Duration(cycles / cyclesPerSecond * float64(time.Second))
			cycles = 0
		}
	}
	return nil
}

// lockNote reports the waits for mutexes in the measured period.
func (m measurement) lockNote() string {
	microseconds := map[string]float64{}
	var total float64
	for function, waited := range m.last.locks {
		if waited -= m.first.locks[function]; waited > 0 {
			microseconds[function] = 1e6 * m.perCall(waited.Seconds())
			total += microseconds[function]
		}
	}
	if total == 0 {
		return "The mutex profile has no samples."
	}
	longest := slices.SortedFunc(maps.Keys(microseconds), func(a, b string) int { return cmp.Compare(microseconds[b], microseconds[a]) })
	longest = longest[:min(len(longest), 3)]
	for i, function := range longest {
		longest[i] = fmt.Sprintf("`%s` %.1f µs", function, microseconds[function])
	}
	return fmt.Sprintf("Goroutines waited for mutexes for %.1f µs per call. The longest waits were for %s.", total, strings.Join(longest, ", "))
}
