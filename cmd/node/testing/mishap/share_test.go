package mishap

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
)

var measure = flag.Bool("mishap.measure", false, "run TestShareDisconnected at its full size")

// callInterval is the mean time between a program's calls.
const callInterval = 6 * time.Second

// A workload is a kind of program. Each of its calls is one of five, chosen at random.
type workload struct {
	name      string
	calls     [5][]kind
	rollsBack bool
}

var (
	readCall   = []kind{read}
	browseCall = []kind{browse}
	singleCall = []kind{write, commit}
	doubleCall = []kind{write, write, commit}

	workloads = []workload{
		{name: "Write twice, and roll back after an error", calls: [5][]kind{doubleCall, readCall, readCall, readCall, readCall}, rollsBack: true},
		{name: "Write once, and ignore errors", calls: [5][]kind{singleCall, readCall, readCall, readCall, readCall}},
		{name: "Write twice, and ignore errors", calls: [5][]kind{doubleCall, readCall, readCall, readCall, readCall}},
		{name: "The same, and call a procedure", calls: [5][]kind{doubleCall, browseCall, readCall, readCall, readCall}},
	}
)

type event struct {
	mishap
	length time.Duration
}

var events = []event{
	{failover, 60 * time.Second},
	{failover, 90 * time.Second},
	{failover, 120 * time.Second},
	{pause, 20 * time.Second},
	{pause, 90 * time.Second},
}

// With -mishap.measure, this test logs the table of docs/results/timeouts.md.
func TestShareDisconnected(t *testing.T) {
	t.Parallel()
	programs, events := 300, events
	if !*measure {
		programs, events = 20, events[2:4]
	}
	percent := func(n int) float64 { return 100 * float64(n) / float64(programs) }
	table := "| Programs |"
	for _, e := range events {
		table += fmt.Sprintf(" %s%s of %.0f s |", strings.ToUpper(e.name[:1]), e.name[1:], e.length.Seconds())
	}
	table += "\n|---|" + strings.Repeat("--:|", len(events))
	for _, w := range workloads {
		table += "\n| " + w.name + " |"
		for _, e := range events {
			testnet.Virtual(t, func(t *testing.T) {
				s := startSite(t, *firstSeed, e.mishap, e.length, 50)
				lost, atTimeouts := w.countDisconnects(s, programs)
				table += fmt.Sprintf(" %.1f%% (%.1f%%) |", percent(lost), percent(atTimeouts))
				if atTimeouts > 0 {
					t.Errorf("%s, in a %s of %v: timeouts disconnect %d programs", w.name, e.name, e.length, atTimeouts)
				}
			})
		}
	}
	t.Log("\n" + table)
}

// countDisconnects runs programs through the site's mishap. It returns how many are disconnected, and how many of
// those because they have continued after a timeout.
func (w workload) countDisconnects(s *site, programs int) (all, atTimeouts int) {
	var running sync.WaitGroup
	for range programs {
		p := s.addProgram(habit{name: w.name, rollsBack: w.rollsBack}, freeTDS, false)
		running.Go(func() {
			_ = p.send(p.driver.off)
			_ = p.send(p.change(set, options[0]))
			for !closed(s.ended) && !p.disconnected {
				p.idle(0, 2*callInterval)
				p.transact(pick(p.random, w.calls[:]...), nil)
			}
			// A program whose transaction is incomplete is lost only when it next writes.
			p.idle(0, 2*callInterval)
			p.transact(w.calls[0], nil)
		})
	}
	s.wait(2 * callInterval)
	s.suffer()
	running.Wait()
	s.audit()
	for _, p := range s.programs {
		if p.disconnected {
			all++
		}
		if p.seen[continuedAfterSkip] {
			atTimeouts++
		}
	}
	return all, atTimeouts
}
