package wait

import (
	"testing"
	"time"
)

type setting bool

func (s *setting) IgnoresErrors() bool { return bool(*s) }

func TestIgnoresErrorsSuspendsTheLimit(t *testing.T) {
	start, on := time.Now(), new(setting)
	e := Extension{Scope: Always, Since: start, Client: on}
	const year = 365 * 24 * time.Hour
	for _, step := range []struct {
		on       setting
		at, want time.Duration
	}{
		{false, time.Minute, ExtensionLimit},
		{true, 2 * time.Minute, 2*time.Minute + ExtensionLimit},
		{true, year, year + ExtensionLimit},
		{false, year + ExtensionLimit, year + 2*ExtensionLimit}, // a stage that asks only at its deadline
		{false, year + 3*ExtensionLimit, year + 2*ExtensionLimit},
	} {
		*on = step.on
		if got := e.Deadline(start.Add(step.at), 0).Sub(start); got != step.want {
			t.Errorf("%+v: the deadline is at %v", step, got)
		}
	}
	*on = true
	if e.Scope = InOutage; !e.Deadline(start, 0).IsZero() {
		t.Error("a wait that is not extended has an extended deadline")
	}
}
