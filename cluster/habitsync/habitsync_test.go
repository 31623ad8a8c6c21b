package habitsync

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

var hostName = namehabits.Habit{Ahead: statement.LoginHostName}

func TestHabitReachesEveryProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var processes []*Sync
		var partitioned atomic.Bool
		callAll := func(ctx context.Context, _ string, payload []byte) []fleet.Result {
			results := []fleet.Result{{Err: fleet.ErrOlderVersion}}
			for _, p := range processes {
				if !partitioned.Load() {
					reply, err := p.Serve(ctx, "", payload)
					results = append(results, fleet.Result{Reply: reply, Err: err})
				}
			}
			return results
		}
		processes = []*Sync{New(callAll), New(callAll)}
		for _, p := range processes {
			go p.Run(t.Context())
		}
		teacher, pupil := &processes[0].Table, &processes[1].Table
		teacher.Learn(namehabits.Entry{Group: 1, Habit: hostName})
		synctest.Wait()
		if pupil.Of(1) != hostName {
			t.Error("a new habit was not sent at once")
		}

		partitioned.Store(true)
		teacher.Learn(namehabits.Entry{Group: 2, Habit: hostName})
		testwait.Pause(t.Context(), time.Hour)
		partitioned.Store(false)
		testwait.Pause(t.Context(), maxPause+time.Second)
		if pupil.Of(2) != hostName {
			t.Error("a lost message was not repaired")
		}

		successor := New(callAll)
		successor.Fetch(t.Context())
		if len(successor.Table.Entries()) != 2 {
			t.Errorf("a new process has %v", successor.Table.Entries())
		}
	})
}

// Other releases send this message, so neither its form nor the hashes may change.
func TestMessageOfVersion1(t *testing.T) {
	s := New(nil)
	future := time.Now().Add(2 * maxClockError).Unix()
	message := fmt.Sprintf(`{"digest":1,"entries":[{"group":7370712517360107780,"ahead":3,"always":1,"learned":1},{"group":6470297309392879827,"ahead":1,"learned":1},`+
		`{"group":7,"ahead":1,"learned":%d}]}`, future)
	if _, err := s.Serve(t.Context(), "", []byte(message)); err != nil {
		t.Fatal(err)
	}
	want := namehabits.Habit{Ahead: statement.LoginNames, Always: statement.LoginHostName}
	if s.Table.Of(namehabits.OfApplication("shop", "till")) != want || s.Table.Of(namehabits.InUnreadableCode("till")) != hostName || len(s.Table.Entries()) != 2 {
		t.Errorf("got %+v", s.Table.Entries())
	}
}

func FuzzServe(f *testing.F) {
	f.Add([]byte(`{"digest":1,"entries":[{"group":7,"ahead":255,"learned":-1}]}`))
	f.Add([]byte(`{"entries":[{"ahead":256}]`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		s := New(nil)
		if _, err := s.Serve(t.Context(), "", payload); err != nil && !s.Table.Empty() {
			t.Errorf("a refused message has added %v", s.Table.Entries())
		}
	})
}
