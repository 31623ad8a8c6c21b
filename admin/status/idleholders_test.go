package status

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/readonly"
)

func TestIdleHoldersAreNoOverload(t *testing.T) {
	queue := circumstances{limit: 50, hasQueue: true, overloaded: true, oldestWait: time.Second}
	for name, tc := range map[string]struct {
		holders, inUse int
		in             circumstances
		want           string
	}{
		"80%, without a queue": {40, 40, circumstances{limit: 50}, "idle holders: idle clients keep 40 of 50"},
		"a healthy pool":       {39, 39, circumstances{limit: 50}, ""},
		"half, with a queue":   {25, 50, queue, "idle holders: idle clients keep 25 of 50"},
		"one client":           {1, 1, circumstances{limit: 2}, ""},
		"all":                  {50, 50, queue, "idle holders: idle clients keep 50 of 50"},
		"most of a node's":     {4, 5, queue, "idle holders: idle clients keep 4 of 5"},
		"a few":                {4, 50, queue, "overloaded"},
	} {
		l := load{inUse: tc.inUse}
		l.idleHolders.add("pinned: cursor", "Close it.", int64(tc.holders), "")
		got := l.diagnose(tc.in)
		if len(got) != min(len(tc.want), 1) || len(got) > 0 && !strings.HasPrefix(got[0].why.text, tc.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestTransactionRemedy(t *testing.T) {
	inactive := inspect.Status{Mode: inspect.Inactive, Detail: "no grant"}
	for _, tc := range []struct {
		obstacle   readonly.Obstacle
		inspection inspect.Status
		want       string
	}{
		{readonly.Writes, inspect.Status{Mode: inspect.Off}, "To release those that have neither written nor locked, set pool.inspect_transactions"},
		{readonly.Writes, inactive, "Restore pool.inspect_transactions, which is inactive: no grant. Otherwise, commit sooner."},
		{readonly.Writes, inspect.Status{Mode: inspect.Active}, ReadersAreReleased + "Commit sooner."},
		{readonly.Isolation, inspect.Status{Mode: inspect.Active}, "Commit sooner."},
		{readonly.Isolation, inspect.Status{Mode: inspect.Off}, "Commit sooner."},
		{readonly.UnrestorableValue, inspect.Status{Mode: inspect.Off}, "The application reads @@ERROR or @@ROWCOUNT of an earlier batch"},
		{readonly.Disabled, inactive, "To release those that have only read, remove transaction from pins.raise."},
	} {
		var h IdleHolders
		h.add("why", transactionRemedy(tc.obstacle, tc.inspection, remedy.Applied{}), 1, "")
		if _, help := h.Describe(1); !strings.HasPrefix(help, tc.want) {
			t.Errorf("%s, %s: %s", tc.obstacle, tc.inspection.Mode, help)
		}
	}
}

func TestOneSlotIsAdviceOnlyIfItMatters(t *testing.T) {
	for h, advised := range map[BucketHealth]bool{{Limit: 50}: false, {Limit: 50, Waiting: 1}: true, {Limit: 1}: true} {
		why, _ := explainInspection(inspect.Status{Mode: inspect.Inactive, Reason: inspect.OneSlot, Detail: "one slot"}, h)
		if why.text != "inspection is inactive: one slot" || why.name.IsIndependent() != advised {
			t.Errorf("%+v: %q", h, why)
		}
	}
}

func TestHoldersThatGiveWayWithholdNothing(t *testing.T) {
	for o, want := range map[readonly.Obstacle]bool{readonly.Writes: true, readonly.Nested: true, readonly.UnrestorableValue: true, readonly.CodeNotYetRead: false} {
		if got := holdsDespiteWaiters(&session.Doing{Idle: true, IdleHold: "transaction", Obstacle: o}); got != want {
			t.Errorf("%s: %v", o, got)
		}
	}
	if holdsDespiteWaiters(&session.Doing{IdleHold: "unread_result"}) {
		t.Error("an unread result withholds its connection")
	}
}

func TestReserveIsNoRemedyUnlessAHolderMayWait(t *testing.T) {
	var s stall
	s.add(&session.Doing{Pool: true, Idle: true, InTx: true, ClientWait: time.Minute})
	why, help := s.explain(circumstances{queued: []uint32{2}})
	if why.name != stalledPool || !strings.Contains(help, "raise max_connections") || strings.Contains(why.text+help, "second connection") {
		t.Errorf("%s: %s", why.text, help)
	}
}

func TestSlowInspectionIsNamed(t *testing.T) {
	for _, mode := range []inspect.Mode{inspect.Active, inspect.Inactive} {
		s := inspect.Status{Mode: mode, Limiting: 250 * time.Millisecond}
		why, _ := explainInspection(s, BucketHealth{})
		if !why.name.IsIndependent() || !strings.Contains(why.text, "takes 250ms") || !strings.Contains(why.text, "every 1.25s") {
			t.Errorf("%s: %+v", mode, why)
		}
		for obstacle, blamesClient := range map[readonly.Obstacle]bool{readonly.UnreadableCode: false, readonly.Isolation: true} {
			if help := transactionRemedy(obstacle, s, remedy.Applied{}); strings.Contains(help, "sooner") != blamesClient {
				t.Errorf("%s, %s: %s", mode, obstacle, help)
			}
		}
	}
}

func TestPlainReaderIsReleased(t *testing.T) {
	_, help := explainBackendUse(session.Doing{Pool: true, Idle: true, InTx: true}, "transaction", inspect.Status{Mode: inspect.Off}, remedy.Applied{})
	if !strings.HasPrefix(help, ReadersAreReleased) {
		t.Error(help)
	}
}

func TestAdviceOmitsKeysThatAreSet(t *testing.T) {
	applied := remedy.Applied{Inspection: true, IdleTimeout: true, ReleasesReaders: true, TransactionPooling: true}
	for obstacle, want := range map[readonly.Obstacle]string{
		readonly.Writes:   "Commit sooner.",
		readonly.Disabled: "To release those that have only read, reconnect the clients, which keep the pin settings of their login. Otherwise, commit sooner.",
	} {
		var h IdleHolders
		h.add("why", transactionRemedy(obstacle, inspect.Status{Mode: inspect.Off}, applied), 1, "")
		if _, help := h.Describe(1); help != want {
			t.Errorf("%s: %s", obstacle, help)
		}
	}
	l := load{inUse: 3, idleSessions: 2, stall: stall{readers: 1}}
	got := l.diagnose(circumstances{hasQueue: true, oldestWait: time.Second, applied: applied})
	if len(got) != 2 || got[0].help != "KILL them (SHOW CLIENTS)." || !strings.HasPrefix(got[1].help, "Reconnect these clients") {
		t.Errorf("%q", got)
	}
}

func TestAdviceSuitsAnUnchangeableProgramAmongOthers(t *testing.T) {
	var h IdleHolders
	for _, unchangeable := range []bool{false, true, false} {
		h.add("why", transactionRemedy(readonly.Writes, inspect.Status{Mode: inspect.Off}, remedy.Applied{Unchangeable: unchangeable}), 1, "")
	}
	if _, help := h.Describe(3); help != remedy.Inspect+" Otherwise, a"+remedy.AllowForEdits[1:] {
		t.Error(help)
	}
	if usual, _ := SplitTransactionRemedy(remedy.AllowFor + " SHOW PINS shows the statement."); usual != "" {
		t.Error("the remedy for a pin is taken for that of a transaction")
	}
}
