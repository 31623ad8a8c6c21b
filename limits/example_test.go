package limits

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// TestWorkedExample reproduces the rows of the example in DESIGN.md: a node loses the
// fleet, and 40 s later the server.
func TestWorkedExample(t *testing.T) {
	p := outageParams()
	w := newWorld(1, simSetup{hosts: 3, buckets: 1, limit: 10, witnesses: 3, p: p}, 0)
	w.calm, w.loss = true, 0
	w.hosts[0].setDemand("b0", 6)
	w.hosts[1].setDemand("b0", 4)
	w.run(2 * time.Minute)
	for n, before := w.hosts[0].proc.node, w.hosts[0].proc.node.ValidUntil(); n.ValidUntil() == before; { // the example begins at a renewal
		w.run(w.now + 10*time.Millisecond)
	}
	w.hosts[1].setDemand("b0", 10)
	start := w.now
	w.isolate(0)
	w.after(40*time.Second, func() { w.servers["b0"].silence(w.hosts[0], time.Hour) })

	was := ""
	for w.now < start+2*time.Minute {
		if is := w.exampleRow(); is != was {
			row := fmt.Sprintf("| %d s | %s |", int((w.now - start).Round(time.Second).Seconds()), is)
			t.Log(row)
			was = is
			text, err := os.ReadFile("DESIGN.md")
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(string(text), row) {
				t.Errorf("DESIGN.md does not have the row %s", row)
			}
		}
		w.run(w.now + 10*time.Millisecond)
	}
	if len(w.violations) > 0 {
		t.Error(w.report(1))
	}
}

// exampleRow describes the slots of the first two hosts, as each participant sees them.
func (w *world) exampleRow() string {
	n, l := w.hosts[0].proc.node, w.store.ledger
	open := map[*host]int{}
	for _, c := range w.servers["b0"].conns {
		open[c.p.h]++
	}
	held := map[string]int{}
	for s, sh := range l.buckets["b0"].shares {
		held[s.Process().Name()] += sh.held
	}
	return fmt.Sprintf("%d | %d | %d | %d | %d | %d", n.buckets["b0"].entitled(), held["n0"], held["n1"], open[w.hosts[0]], open[w.hosts[1]], open[w.hosts[0]]+open[w.hosts[1]])
}

// isolate cuts a host from the store and from all other hosts.
func (w *world) isolate(i int) {
	w.noStore[i] = true
	for j := range w.hosts {
		if j != i {
			w.cut[[2]int{i, j}], w.cut[[2]int{j, i}] = true, true
		}
	}
}
