package report

import (
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/internal/wait"
)

func TestViewsAgree(t *testing.T) {
	attached := usage.Reading{Attached: true}
	for name, tt := range map[string]struct {
		status      Status
		wait, state string
		activity    Activity
		doing       bool
	}{
		"idle":        {Status{Phase: phase.Idle}, WaitClient, "idle", Activity{}, false},
		"transaction": {Status{Phase: phase.Idle, Transaction: 1, Usage: attached}, WaitClient, "idle_in_transaction", Activity{Active: true, Holds: true}, true},
		"branch":      {Status{Phase: phase.Idle, Branches: 1, UnservedBranches: 1}, WaitClient, "idle", Activity{Active: true}, false},
		"queued":      {Status{Phase: phase.Busy, Usage: usage.Reading{Waiting: true}}, WaitBackend, "waiting", Activity{Active: true}, false},
		"paused":      {Status{Phase: phase.Busy, Usage: usage.Reading{Waiting: true, Reason: wait.ClientPaused}}, WaitResume, "waiting", Activity{Waiting: true}, false},
		"not reading": {Status{Phase: phase.Busy, Usage: attached, Unread: blockedWriteThreshold}, WaitReader, "busy", Activity{Active: true, Holds: true}, true},
		"running":     {Status{Phase: phase.Busy, Usage: attached}, WaitServer, "busy", Activity{Active: true, Holds: true}, true},
		"closing":     {Status{Phase: phase.Done, Usage: attached}, WaitNothing, "closing", Activity{}, false},
		"console":     {Status{Phase: phase.Busy, Console: true}, WaitConsole, "busy", Activity{}, false},
	} {
		s := tt.status
		s.Tenant, s.Pins = tenantstats.Tenant{Bucket: "b1"}, new(pins.List).Snapshot()
		if got := s.Info(1, "", "").Wait.For; got != tt.wait {
			t.Errorf("%s: waits for %q", name, got)
		}
		if got, ok := s.Standing(); got.State != tt.state || ok == s.Console {
			t.Errorf("%s: state %q, counted %v", name, got.State, ok)
		}
		if got := s.Activity(); got != tt.activity {
			t.Errorf("%s: %+v", name, got)
		}
		if _, ok := s.Doing(); ok != tt.doing {
			t.Errorf("%s: uses a backend: %v", name, ok)
		}
	}
}
