package clienterrors

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

var start = time.Unix(1_700_000_000, 0)

func TestWhichErrorsAreAProblem(t *testing.T) {
	for _, tc := range []struct {
		source         Source
		errors, logins int // number of errors, and of successful logins to bucket b1
		want           bool
	}{
		{Source{"login_refused", "b1"}, Threshold - 1, 0, false},
		{Source{"login_refused", "b1"}, Threshold, 0, true},
		{Source{"login_refused", "b1"}, 50, 50, false},
		{Source{"login_refused", "b2"}, 50, 50, true},
		{Source{"tls", ""}, 50, 50, false},
		{Source{"no_route", ""}, Threshold, 50, true},
		{Source{"queue_timeout", "b1"}, Threshold - 1, 0, false},
		{Source{"client_idle_timeout", "b1"}, 50, 0, false},
	} {
		var l Log
		for range tc.logins {
			l.LoggedIn(start, "b1")
		}
		for range tc.errors {
			l.Add(start, Key{Source: tc.source}, "")
		}
		if got := l.Failing(start.Add(45 * time.Second)); len(got) > 0 != tc.want {
			t.Errorf("%+v: %v", tc, got)
		}
		if got := l.Failing(start.Add(time.Minute)); len(got)+len(l.recent) > 0 {
			t.Errorf("%+v after a minute: %v", tc, got)
		}
		if e := l.Entries(start.Add(time.Hour)); len(e) != 1 || e[0].Count != tc.errors || e[0].Recent != 0 {
			t.Errorf("%+v after an hour: %+v", tc, e)
		}
	}
}

func TestFloodIsBoundedAndHidesNoOtherCause(t *testing.T) {
	var l Log
	l.Add(start, Key{Source: Source{"backend_lost", "b1"}}, strings.Repeat("x", 5000))
	for i := 1; i <= 2500; i++ {
		l.Add(start.Add(time.Duration(i)), Key{Source: Source{Cause: "no_route"}, Database: strconv.Itoa(i)}, "")
	}
	all := l.Entries(start)
	if len(all) != maxEntriesPerCause+1 || all[0].Database != "2500" || all[0].Recent != 2500 || len(all[1].Message) != maxMessage {
		t.Errorf("%d entries: %+v", len(all), all[:2])
	}
}
