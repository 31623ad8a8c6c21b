package command

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/platform/crashes"
)

func TestUpgradeWatch(t *testing.T) {
	earlier, recent := crashes.Crash{PID: 7, Noticed: time.Unix(1, 0)}, crashes.Crash{PID: 7, Version: "new", Noticed: time.Unix(2, 0)}
	var (
		old       = nodeSample{Started: "old", Crashes: []crashes.Crash{earlier}}
		next      = nodeSample{Started: "new", Crashes: []crashes.Crash{earlier}}
		passed    = nodeSample{Started: "new", Passed: 1}
		restarted = nodeSample{Started: "again"}
		crashed   = nodeSample{Started: "new", Crashes: []crashes.Crash{recent, earlier}}
		refused   = nodeSample{err: syscall.ECONNREFUSED}
		slow      = nodeSample{err: context.DeadlineExceeded}
	)
	// The samples are a second apart, and the last one ends the watch.
	for name, c := range map[string]struct {
		samples  []nodeSample
		overlaps bool
		failure  string
	}{
		"quiet":                       {samples: []nodeSample{old, next, next, next, next}},
		"clients pass":                {samples: []nodeSample{next, next, passed, passed, passed, passed}},
		"slow responses":              {samples: []nodeSample{slow, next, slow, slow, slow, slow, next}, overlaps: true},
		"the node drains first":       {samples: []nodeSample{old, refused, next, next, next, next}},
		"the new process dies":        {samples: []nodeSample{next, refused}, failure: "has ended"},
		"it dies before any sample":   {samples: []nodeSample{refused}, overlaps: true, failure: "has ended"},
		"the node is restarted":       {samples: []nodeSample{next, slow, restarted}, failure: "has ended"},
		"a previous process dies":     {samples: []nodeSample{next, crashed}, failure: "process 7 (version new) crashed"},
		"restarted before any sample": {samples: []nodeSample{crashed}, failure: "crashed"},
	} {
		w := upgradeWatch{before: old, quietPeriod: 3 * time.Second, portsStayOpen: c.overlaps}
		for i, s := range c.samples {
			done, err := w.observe(s, s.err == nil, time.Unix(int64(i), 0))
			last := i == len(c.samples)-1
			if (done || err != nil) != last || last && !strings.Contains(fmt.Sprint(err), cmp.Or(c.failure, "<nil>")) {
				t.Errorf("%s: after sample %d: done %v, error %v", name, i, done, err)
			}
		}
	}
}
