package readiness

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestIdleHolders(t *testing.T) {
	const clients, s = 12, time.Second
	type phase struct {
		pinned int
		length time.Duration
	}
	for name, tc := range map[string]struct {
		phases []phase
		leave  bool // the clients disconnect, and a day passes before the snapshot
		want   int
	}{
		"wave":                       {phases: []phase{{0, time.Hour}, {12, 10 * s}, {0, time.Hour}}, want: 2},
		"wave in progress":           {phases: []phase{{0, time.Hour}, {12, 10 * s}}, want: 2},
		"wave on top of holders":     {phases: []phase{{6, time.Hour}, {12, 10 * s}, {6, time.Hour}}, want: 7},
		"waves add up in a minute":   {phases: []phase{{12, 10 * s}, {0, 20 * s}, {12, 10 * s}, {0, time.Hour}, {12, 10 * s}}, want: 4},
		"pins accumulate":            {phases: []phase{{0, time.Hour}, {6, time.Hour}, {12, 65 * s}}, want: 12},
		"quiet weekend":              {phases: []phase{{12, 8 * time.Hour}, {0, 60 * time.Hour}}, want: 12},
		"closed after a day":         {phases: []phase{{12, 8 * time.Hour}}, leave: true, want: 12},
		"closed in a wave":           {phases: []phase{{0, 8 * time.Hour}, {12, 5 * s}}, leave: true, want: 1},
		"rehearsal with a wave":      {phases: []phase{{12, 5 * s}, {0, 0}}, want: 1},
		"rehearsal with pins":        {phases: []phase{{0, 70 * s}, {12, 0}}, want: 12},
		"rehearsal that has stopped": {phases: []phase{{12, 5 * s}}, leave: true, want: 12},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r Recorder
				var all []*Client
				for range clients {
					all = append(all, r.Connect(Login{}))
				}
				for _, p := range tc.phases {
					for _, c := range all[:p.pinned] {
						c.Set(Pinned, nil)
					}
					for _, c := range all[p.pinned:] {
						c.Set(Idle, nil)
					}
					testwait.Pause(t.Context(), p.length)
				}
				if tc.leave {
					for _, c := range all {
						c.Close()
					}
					testwait.Pause(t.Context(), 24*time.Hour)
				}
				if got := r.Snapshot().IdleHolders; got != tc.want {
					t.Errorf("%d idle holders, want %d", got, tc.want)
				}
			})
		})
	}
}

func TestResetKeepsOnlyThePresentHolders(t *testing.T) {
	var r Recorder
	stays, leaves := r.Connect(Login{}), r.Connect(Login{})
	stays.Set(Pinned, nil)
	leaves.Set(Pinned, nil)
	leaves.Close()
	r.Reset()
	if got := r.Snapshot().IdleHolders; got != 1 {
		t.Errorf("%d idle holders, want 1", got)
	}
}
