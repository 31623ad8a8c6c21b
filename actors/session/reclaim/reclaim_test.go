package reclaim

import (
	"strconv"
	"testing"
	"time"
)

// Idle periods that end without a reset raise the idle threshold. One call of Miss ends reclaiming for
// the application.
func TestHabits(t *testing.T) {
	h := new(Habit)
	is := func(want time.Duration, known bool) {
		t.Helper()
		if d, k := h.idleThreshold(time.Second); d != want || k != known {
			t.Errorf("%v, %v; want %v, %v", d, k, want, known)
		}
	}
	is(time.Second, false)
	for range EnoughResets {
		h.Note(time.Hour, true)
	}
	is(time.Second, true)
	h.Note(time.Minute, false)
	h.Note(time.Second, false)
	is(2*time.Minute, true)
	if !h.Miss() || h.Miss() {
		t.Error("the first miss is not told from others")
	}
	is(2*time.Minute, false)
}

// When the table is full, a new application evicts another, but never one for which Miss was called.
func TestManyApplications(t *testing.T) {
	var c Clients
	named := func(n int) Application { return Application{"app", strconv.Itoa(n)} }
	c.HabitOf(named(0)).Miss()
	for n := range 2 * maxApplications {
		if c.HabitOf(named(n)) == nil {
			t.Fatal("no habit")
		}
	}
	if len(c.habits) > maxApplications || c.HabitOf(named(0)).Miss() {
		t.Errorf("%d applications", len(c.habits))
	}
	for _, h := range c.habits {
		h.Miss()
	}
	if c.HabitOf(Application{"app", "one more"}) != nil {
		t.Error("what was found out is forgotten")
	}
}

// recordingClient records each call of GiveWay.
type recordingClient struct{ since []time.Time }

func (g *recordingClient) GiveWay(since time.Time) { g.since = append(g.since, since) }

// The longest-idle client is reclaimed first. No client is reclaimed before its threshold, or after it
// has become active again.
func TestReclaim(t *testing.T) {
	var c Clients
	h, now := c.HabitOf(Application{"u", "app"}), time.Now()
	for range EnoughResets {
		h.Note(0, true)
	}
	var old, older, young, back recordingClient
	c.Add(&old, h, now.Add(-2*time.Second))
	c.Add(&older, h, now.Add(-3*time.Second))
	c.Add(&young, h, now)
	c.Add(&back, h, now.Add(-4*time.Second))
	c.Remove(&back)
	c.Reclaim(now)
	if len(older.since) != 1 || !older.since[0].Equal(now.Add(-3*time.Second)) || len(old.since) != 0 {
		t.Errorf("at first %v and %v", older.since, old.since)
	}
	c.Reclaim(now)
	c.Reclaim(now)
	if len(old.since) != 1 || len(older.since) != 1 || len(young.since)+len(back.since) != 0 {
		t.Errorf("at last %v, %v, %v and %v", old.since, older.since, young.since, back.since)
	}
}
