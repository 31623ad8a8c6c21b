package readiness

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestSecondConnectionNeedsATransactionOfTheSameProcess(t *testing.T) {
	desk := Origin{Host: "pc1", ProcessID: 7}
	for name, tc := range map[string]struct {
		first, second Origin
		open          bool
		want          Processes
	}{
		"transaction":    {desk, desk, true, Processes{Count: 1, SecondConnection: 1}},
		"no transaction": {desk, desk, false, Processes{Count: 1}},
		"another host":   {desk, Origin{Host: "pc2", ProcessID: 7}, true, Processes{Count: 2}},
		"no process ID":  {Origin{Host: "pc1"}, Origin{Host: "pc1"}, true, Processes{ClientsWithoutID: 2}},
	} {
		var r Recorder
		first, second := r.ConnectFrom(Login{}, tc.first), r.ConnectFrom(Login{}, tc.second)
		first.Finished(Outcome{Open: tc.open})
		r.Reset()
		for _, c := range []*Client{first, second, second} {
			c.Request(true)
		}
		if got := r.Snapshot().Programs.Processes; got != tc.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestCancelsOfAFleet(t *testing.T) {
	var sum Snapshot
	for _, o := range []Outcome{{Waited: time.Minute}, {Canceled: true, Waited: 30 * time.Second}, {Canceled: true, Waited: 5 * time.Second}, {Canceled: true}} {
		var r Recorder
		r.Connect(Login{}).Finished(o)
		sum.Add(r.Snapshot())
	}
	want := Cancels{Count: 3, Timeouts: 2, Shortest: 5 * time.Second, Longest: 30 * time.Second, LongestWait: time.Minute}
	if sum.Programs.Cancels != want || sum.Apps[0].Programs.Cancels != want {
		t.Errorf("%+v", sum)
	}
}

// Whatever clients do, no part exceeds its whole, and clients that have left keep no memory or share of a gauge.
func TestProgramsStayConsistent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	coin := func() bool { return random.IntN(2) == 0 }
	var r Recorder
	var clients [8]*Client
	for step := range 5000 {
		i := random.IntN(len(clients))
		switch c := clients[i]; random.IntN(6) {
		case 0:
			c.Close()
			clients[i] = r.ConnectFrom(Login{}, Origin{Driver: Driver{Name: fmt.Sprint(step)}, ProcessID: random.Uint32N(4)})
		case 1:
			c.Request(coin())
		case 2:
			c.Set(Need(random.IntN(4)), nil)
		case 3:
			c.Paused(Pause{readonly.Obstacle(random.IntN(int(readonly.Disabled))), coin()})
		default:
			c.Finished(Outcome{Control: Control(random.IntN(4)), Transactional: coin(), Open: coin(), Edits: coin(), Failed: coin()})
		}
		if step%100 == 0 {
			r.Reset()
		}
		p := r.Snapshot().Programs
		if n := p.Transactions; n.OpenAfterRead > n.Count || n.Unproven > n.OpenAfterRead || n.CommitsAfterError > n.Failed ||
			p.Processes.SecondConnection > p.Processes.Count || p.InspectionSaves < 0 || p.InspectionSavesP99 < 0 || len(p.Drivers) > maxDrivers {
			t.Fatalf("step %d: %+v", step, p)
		}
	}
	for _, c := range clients {
		c.Close()
	}
	if p := r.period.total.programs; len(r.period.processes)|p.inspected.now|p.edits.now|p.editsAtMost.now|p.pins.now != 0 {
		t.Errorf("%d processes, %+v", len(r.period.processes), p)
	}
}
