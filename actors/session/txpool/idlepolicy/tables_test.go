package idlepolicy

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

const now = time.Hour // the connection's age at the end of its last request

// historyOf returns the history of bursts that are gap apart. Each letter is a burst: t uses the tables, and r only reads.
func historyOf(bursts string, gap time.Duration) (h TableHistory) {
	for i, b := range bursts {
		h.Request(now-gap*time.Duration(len(bursts)-1-i), gap, b == 't')
	}
	return h
}

// savedAfter follows the reviews of an idle client, and returns the idle time at which its save begins, or -1.
func savedAfter(c Client, demand Demand) time.Duration {
	for idle := time.Duration(0); idle < time.Hour; {
		c.Tables.Age = now + idle
		d := Next(&c, Timer, demand, idle)
		if d.Step == SaveTables || d.Step == YieldTables {
			return idle
		}
		if d.After == 0 {
			break
		}
		idle += d.After
	}
	return -1
}

func TestWhenTablesAreSaved(t *testing.T) {
	t.Parallel()
	occasional := historyOf("rrrt", 6*time.Second)
	after := func(events ...func(*TableHistory)) TableHistory {
		h := occasional
		for _, e := range events {
			e(&h)
		}
		return h
	}
	failed := func(h *TableHistory) { h.Failed(now, false) }
	unsupported := func(h *TableHistory) { h.Failed(now, true) }
	refused := func(h *TableHistory) { h.Refused(now) }
	used := func(h *TableHistory) { h.Request(now, 0, true) }
	interrupted, saved := (*TableHistory).Interrupted, (*TableHistory).Saved
	paused := func(h *TableHistory) { h.Request(now, MinIdle, false) }
	pausedEarlier := func(h *TableHistory) { h.Request(now-interruptionsLast, MinIdle, false) }
	patient := func(h *TableHistory) {
		for range patientSaves {
			h.Saved()
		}
	}
	for name, test := range map[string]struct {
		history        TableHistory
		quiet, awaited time.Duration
	}{
		"new":                    {TableHistory{}, QuietHold, MinIdle},
		"almost every request":   {historyOf("ttttrttt", 6*time.Second), QuietHold, MinIdle},
		"occasional":             {occasional, MinIdle, MinIdle},
		"rapid":                  {historyOf("rtrtrt", 100*time.Millisecond), rapidUse, MinIdle},
		"interrupted":            {after(interrupted, interrupted), 4 * MinIdle, 4 * MinIdle},
		"interrupted just now":   {after(interrupted, interrupted, paused, paused), 4 * MinIdle, 4 * MinIdle},
		"interrupted earlier":    {after(saved, interrupted, interrupted, pausedEarlier, paused), MinIdle, MinIdle},
		"saved before":           {after(saved, paused), time.Millisecond, time.Millisecond},
		"saved too early":        {after(saved, used, saved, paused), MinIdle, MinIdle},
		"patient for long":       {after(saved, used, patient, paused), time.Millisecond, time.Millisecond},
		"failed":                 {after(failed, failed, failed), 4 * time.Second, 4 * time.Second},
		"failed often":           {after(failed, failed, failed, failed, failed, failed, failed, failed, failed), time.Minute, time.Minute},
		"refused":                {after(refused, refused, refused), time.Second, time.Second},
		"unsupported":            {after(unsupported), -1, -1},
		"unsupported, then used": {after(unsupported, used), time.Second, time.Second},
	} {
		for _, c := range []Client{{Reason: Pinned}, {Reason: InTransaction, Obstacle: readonly.Pinned}} {
			c.Pinned, c.Tables = true, Tables{Savable: true, History: test.history}
			if quiet, awaited := savedAfter(c, Routine), savedAfter(c, Awaited); quiet != test.quiet || awaited != test.awaited {
				t.Errorf("%s, %s: saved after %v, or %v on demand; want %v, %v", name, c.Reason, quiet, awaited, test.quiet, test.awaited)
			}
		}
	}
}

func TestBusyClientIsSavedWhileConnectionsAreScarce(t *testing.T) {
	t.Parallel()
	c := Client{Reason: Pinned, Pinned: true, Tables: Tables{Savable: true, Scarce: true}}
	if idle := savedAfter(c, Routine); idle != MinIdle {
		t.Errorf("saved after %v", idle)
	}
	c.LastValue = UnsavedLastValue
	if idle := savedAfter(c, Routine); idle != QuietHold {
		t.Errorf("with an @@ERROR, saved after %v", idle)
	}
}

func TestBusyClientReleasesATransactionThatHasCalledAProcedure(t *testing.T) {
	t.Parallel()
	c := Client{Reason: InTransaction, Obstacle: readonly.Pinned, Pinned: true, Tables: Tables{Savable: true, Called: true}}
	if idle := savedAfter(c, Routine); idle != MinIdle {
		t.Errorf("the tables yield after %v", idle)
	}
}

func TestTablesAreNotSaved(t *testing.T) {
	t.Parallel()
	savable := Tables{Savable: true, Age: now}
	for name, c := range map[string]Client{
		"not savable": {Reason: Pinned, Pinned: true},
		"written":     {Reason: InTransaction, Pinned: true, Obstacle: readonly.Writes, Tables: savable},
	} {
		if idle := savedAfter(c, Urgent); idle >= 0 {
			t.Errorf("%s: saved after %v", name, idle)
		}
	}
	for _, cause := range []Cause{Request, Dependent, NeedsOther, Upgrade, Observed} {
		if d := Next(&Client{Reason: Pinned, Pinned: true, Tables: savable}, cause, Urgent, time.Hour); d.Step != Keep {
			t.Errorf("cause %d: step %d", cause, d.Step)
		}
	}
}

func TestRestoreReleasesATransactionDespiteItsLastValue(t *testing.T) {
	t.Parallel()
	for _, value := range []LastValue{NoLastValue, UnsavedLastValue, ExpectedLastValue} {
		c := Client{Reason: InTransaction, LastValue: value, Done: Steps(0).With(CheckCode)}
		if d := Next(&c, NeedsTables, Quiet, 0); d.Step != EndTransaction {
			t.Errorf("last value %d: step %d", value, d.Step)
		}
	}
}
