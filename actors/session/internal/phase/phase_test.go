package phase

import "testing"

func TestTimesOverlapAndExcludeTheLogin(t *testing.T) {
	var got Times
	got.Add(Login, 1000, true, true)
	got.Add(Idle, 100, false, true)
	got.Add(Busy, 10, true, true)
	got.Add(Idle, 1, true, false)
	if want := (Times{Idle: 101, Busy: 10, InTransaction: 11, Pinned: 110}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
