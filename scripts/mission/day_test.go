package main

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

func dayVariant(t *testing.T, args string) legacyVariant {
	t.Helper()
	selected, err := selectDays(testOptions(t, args))
	if err != nil || len(selected) != 1 {
		t.Fatal(selected, err)
	}
	return selected[0]
}

func TestDaysRunWithoutOtherWorkloads(t *testing.T) {
	o := testOptions(t, "--only "+allDay)
	days, dayErr := selectDays(o)
	legacy, legacyErr := selectLegacy(o)
	realistic, simple, err := selectWorkloads(o)
	if len(days) != 2 || len(legacy)+len(realistic)+len(simple) > 0 || dayErr != nil || legacyErr != nil || err != nil {
		t.Fatal(days, legacy, realistic, simple, dayErr, legacyErr, err)
	}
	if v := days[0]; len(habitCalls(schedule(v.options), v.day.habitEvery)) != 250 {
		t.Errorf("%d calls do not have 250 habits", v.calls())
	}
}

func TestOnlyAnExhaustedPoolIsExpectedWithoutInspection(t *testing.T) {
	const small = "--duration 1s --only "
	for name, unexpected := range map[string]bool{"legacy-day": true, "legacy-day-no-inspect": false} {
		r := newLegacyResult(dayVariant(t, small+name))
		r.byVersion[tds.V74].recordFailure("", &tds.ServerError{Number: 50004})
		r.dayCounts = dayCounts{wanted: 49, taken: 46, holders: map[string]int{"it may have written": 4}}
		const want = "| FAILED: error 50004: 1; " + notAvailable + ": 3; " + idleHolders + ": 4 |"
		if page := daySection(r.options, []legacyResult{r}); !strings.Contains(page, want) || r.failsUnexpectedly() != unexpected {
			t.Errorf("%s fails unexpectedly: %t\n%s", name, r.failsUnexpectedly(), page)
		}
		r.updates.lost = 1
		if !r.failsUnexpectedly() {
			t.Errorf("%s may lose an update", name)
		}
	}
}

// The loads of the tests last up to 8 s, and a hold may begin with their first call.
func TestReleaseDelayCannotHideAHoldOfAMinute(t *testing.T) {
	if d := maxReleaseDelay(); d > 45*time.Second {
		t.Errorf("idle programs may keep a connection for %v after the load", d)
	}
}

// A working day at a small size, with more frequent habits and deployments. Only counts are asserted.
func TestProgramServesWorkingDay(t *testing.T) {
	const small = "--tenants 80 --connections 9 --warm-up 0s --login-time 0s --grace 2m "
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("legacy-day", func(t *testing.T) {
		t.Parallel()
		v := dayVariant(t, small+"--rate 70 --duration 8s --only legacy-day")
		v.sluice = sluice
		v.day.habitEvery = v.calls() / (2 * len(habits()))
		v.day.deployEvery = v.duration / 2
		v.day.acquireTimeout = maxReleaseDelay()
		r := runSmallLegacy(t, v)
		t.Log(daySection(v.options, []legacyResult{r}))
		if c := r.dayCounts; c.habits != 2*len(habits()) || c.deployments != 2 || c.taken != v.connections-1 {
			t.Errorf("%+v", c)
		}
	})
	// Each habit occurs once, which leaves enough connections to serve every call.
	t.Run("legacy-day-no-inspect", func(t *testing.T) {
		t.Parallel()
		v := dayVariant(t, small+"--rate 7 --duration 1s --only legacy-day-no-inspect")
		v.sluice = sluice
		v.day.habitEvery = 1
		v.day.acquireTimeout = 2 * time.Second
		r, err := runLegacy(t.Context(), v, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		t.Log(daySection(v.options, []legacyResult{r}))
		if c := r.dayCounts; c.habits != v.calls() || c.taken == c.wanted || len(c.holders) == 0 || r.failsUnexpectedly() {
			t.Errorf("the checks have missed the idle holders: %+v; %q", c, r.faults())
		}
	})
}
