package retry

import (
	"testing"
	"time"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestTimeCountsOnlyWhileOthersSucceed(t *testing.T) {
	const never = time.Duration(0)
	always := func(time.Duration) bool { return true }
	nobody := func(time.Duration) bool { return false }
	for name, tc := range map[string]struct {
		othersFail, othersSucceed func(time.Duration) bool
		want                      time.Duration
	}{
		"alone":                {nobody, nobody, never},
		"stray successes":      {nobody, func(d time.Duration) bool { return d%(20*time.Minute) == time.Second }, never},
		"rare successes":       {nobody, func(d time.Duration) bool { return d%time.Minute == 0 }, 6 * time.Minute},
		"others succeed":       {nobody, always, Limit},
		"two with bad options": {always, always, Limit},
		"outage":               {always, nobody, never},
		"outage after a while": {always, func(d time.Duration) bool { return d < 20*time.Second }, never},
		"outage that ends":     {always, func(d time.Duration) bool { return d >= 5*time.Minute }, 5*time.Minute + Limit - evidenceSpan},
	} {
		var (
			g          Group
			own, other Series
		)
		got := never
		for d := time.Duration(0); d < time.Hour && got == never; d += time.Second {
			now := start.Add(d)
			if tc.othersFail(d) {
				g.Failed(&other, now)
			}
			if tc.othersSucceed(d) {
				g.Succeeded(false, now)
			}
			g.Failed(&own, now)
			if own.Hopeless() {
				got = d
			}
		}
		if got != tc.want {
			t.Errorf("%s: gave up after %v, want %v", name, got, tc.want)
		}
	}
}

func TestSuccessfulRetriesRaiseThePace(t *testing.T) {
	var g Group
	g.Failed(new(Series), start)
	turns := func(now time.Time) (n int) {
		for !now.Before(g.NextTurn()) && g.TakeTurn(now) {
			n++
		}
		if g.TakeTurn(now) {
			t.Error("NextTurn and TakeTurn disagree")
		}
		return n
	}
	first := turns(start)
	g.Succeeded(false, start)
	afterOther := turns(start)
	g.Succeeded(true, start)
	afterRetry := turns(start)
	if later := turns(start.Add(Interval)); first != 1 || afterOther != 0 || afterRetry != 2 || later != 1 {
		t.Errorf("turns: %d, %d, %d, %d", first, afterOther, afterRetry, later)
	}
}

func TestReportExpires(t *testing.T) {
	var r Report
	r.Set("error", start)
	if now, later := r.Recent(start), r.Recent(start.Add(reportDuration)); now != "error" || later != "" {
		t.Errorf("got %q and %q", now, later)
	}
}
