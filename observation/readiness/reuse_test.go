package readiness

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoginShare(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, tc := range []struct {
		name        string
		key         func(call int) int
		connections int
		want        float64
	}{
		{"one login", func(int) int { return 0 }, 1, 0},
		{"random", func(int) int { return random.IntN(200) }, 50, 0.75},
		{"in turn", func(call int) int { return call % 51 }, 50, 1},
		{"a connection each", func(call int) int { return call % 101 }, 101, 0},
		{"ten calls each", func(call int) int { return call / 10 % 20 }, 5, 0.1},
		{"more than are tracked", func(call int) int { return call }, 50, 1},
	} {
		var r recentKeys
		for call := range 5000 {
			r.recordUse(uint64(tc.key(call)))
		}
		if got := r.distances.LoginShare(tc.connections); math.Abs(got-tc.want) > 0.02 || len(r.keys) > maxPools {
			t.Errorf("%s: %.3f with %d keys, want %.3f", tc.name, got, len(r.keys), tc.want)
		}
	}
}

func TestReuseOfOneLoginInManyDatabases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		for _, calls := range []int{60, 600, 120} {
			for i := range calls {
				c := r.Connect(Login{User: "app", Database: fmt.Sprint(i % 10)})
				c.Answered(Cost{Checkout: true})
				c.Answered(Cost{}) // within the same transaction
			}
			<-time.After(time.Hour)
		}
		fleet := r.Snapshot()
		fleet.Add(r.Snapshot())
		if u := fleet.Reuse; u.PeakRate != 20 || u.ByDatabase.LoginShare(9) != 1 || u.ByLogin.LoginShare(9) != 0 {
			t.Errorf("%+v", u)
		}
	})
}

func TestAnEpisodeCountsOnce(t *testing.T) {
	var r Recorder
	c := r.Connect(Login{})
	for _, episode := range []uint32{1, 1, 1, 2, 2} {
		c.Set(Busy, nil)
		c.Set(Busy, []Cause{{Reason: ReasonIdleTransaction, Statement: "UPDATE t", Episode: episode}})
	}
	for _, want := range []int64{2, 1} {
		if got := r.Snapshot().Apps[0].Findings[0].Examples[0].Count; got != want {
			t.Errorf("counted %d times, want %d", got, want)
		}
		r.Reset()
	}
}

func TestMeterCountsLoginsSinceItsFirstSample(t *testing.T) {
	var m Meter
	m.Record(Sample{At: time.Unix(100, 0), Logins: 1000})
	m.Record(Sample{At: time.Unix(110, 0), Logins: 1050})
	if u := m.Use(); u.Logins != 50 || u.LoginRate != 5 {
		t.Errorf("%+v", u)
	}
}
