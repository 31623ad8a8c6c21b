package limits

import (
	"testing"
	"time"
)

func testWitness(off ruleSet) *Witness {
	w := newWitness("w", "w#1", Params{Hold: 10 * time.Second}, 0)
	w.disabledRules = off
	return w
}

func heartbeatOf(s Session, seq uint64, e Epoch, own int) Heartbeat {
	return Heartbeat{Session: s, Epoch: e, Seq: seq, Config: Params{Hold: 10 * time.Second}.Fingerprint(), Owned: Counts{"b": own}}
}

const sec = time.Second

func TestWitnessPromises(t *testing.T) {
	w := testWitness(0)
	if ack, ok := w.heartbeat(heartbeatOf("a", 1, Epoch{}, 3), 0); !ok || ack.Dead || ack.Boot != "w#1" || ack.Seq != 1 {
		t.Fatalf("a heartbeat is answered %+v, %v", ack, ok)
	}
	if w.consent("a", 10*sec).Given {
		t.Error("consent to a death within the promise")
	}
	if !w.consent("a", 10*sec+101*time.Millisecond).Given {
		t.Error("no consent when the promise has run out")
	}
	if ack, _ := w.heartbeat(heartbeatOf("a", 2, Epoch{}, 3), 11*sec); !ack.Dead {
		t.Error("the dead are heard")
	}
	if !w.consent("b", 0).Given {
		t.Error("no consent to the death of one that was never heard")
	}
}

func TestWitnessHearsInOrder(t *testing.T) {
	w := testWitness(0)
	w.heartbeat(heartbeatOf("a", 5, Epoch{}, 5), 0)
	if _, ok := w.heartbeat(heartbeatOf("a", 4, Epoch{}, 2), sec); ok {
		t.Error("a heartbeat that was overtaken is answered")
	}
	r := w.report(AskReport{}, 9*sec)
	if r.Promises["a"].Owned["b"] != 5 || r.Old {
		t.Errorf("report %+v", r)
	}
}

func TestWitnessWithOtherConfiguration(t *testing.T) {
	b := heartbeatOf("a", 1, Epoch{}, 1)
	b.Config = "another"
	if ack, ok := testWitness(0).heartbeat(b, 0); !ok || !ack.Dead || ack.Config == "" {
		t.Errorf("answer %+v, %v", ack, ok)
	}
}

func TestWitnessReport(t *testing.T) {
	w := testWitness(0)
	five, six := Epoch{5, "x"}, Epoch{6, "y"}
	w.heartbeat(heartbeatOf("alive", 1, five, 2), 8*sec)
	if r := w.report(AskReport{six, []Session{"missing"}}, 9*sec); r.Old {
		t.Error("a witness that just started calls itself old")
	}
	if ack, _ := w.heartbeat(heartbeatOf("missing", 1, five, 2), 9*sec); ack.Dead {
		t.Error("a report that does not count has buried somebody")
	}
	w.heartbeat(heartbeatOf("alive", 2, five, 3), 18*sec)
	r := w.report(AskReport{six, []Session{"alive", "missing"}}, 20*sec)
	if !r.Old || r.Latest != 5 || len(r.Promises) != 1 || r.Promises["alive"].Owned["b"] != 3 {
		t.Errorf("report %+v", r)
	}
	for s, c := range map[Session]struct {
		e    Epoch
		dead bool
	}{
		"missing":    {five, true},           // listed as missing in the request, and has no promise
		"unknown":    {five, true},           // not listed, but should have sent a heartbeat before the report
		"twin":       {Epoch{6, "z"}, true},  // belongs to another ledger with the same epoch number
		"new":        {six, false},           // joined after the report
		"alive":      {five, false},          // has a promise
		"even later": {Epoch{7, "y"}, false}, // joined a later ledger
	} {
		if ack, _ := w.heartbeat(heartbeatOf(s, 9, c.e, 1), 21*sec); ack.Dead != c.dead {
			t.Errorf("%s in %s: dead %v", s, c.e, ack.Dead)
		}
	}
	if r := w.report(AskReport{six, nil}, 22*sec); r.Latest != 7 {
		t.Errorf("the latest epoch heard of is 7, reported %d", r.Latest)
	}
}

func TestWitnessForgets(t *testing.T) {
	w := testWitness(0)
	w.heartbeat(heartbeatOf("a", 1, Epoch{}, 1), 0)
	w.consent("b", 0)
	w.expire(sec)
	if len(w.promises) != 1 || len(w.dead) != 1 {
		t.Error("forgot too early")
	}
	w.expire(2 * forgetAfter * 10 * sec)
	if len(w.promises)+len(w.dead) != 0 {
		t.Error("remembers for ever")
	}
}

// A node that watches a session from another boot relies on this.
func TestReportWithoutEpochChangesNothing(t *testing.T) {
	w, epoch := testWitness(0), Epoch{N: 1}
	const late = time.Hour // the witness is old by then
	w.heartbeat(heartbeatOf("a", 4, epoch, 1), late)
	if r := w.report(AskReport{}, late); r.Promises["a"].Seq != 4 {
		t.Errorf("report: %+v", r)
	}
	for _, s := range []Session{"a", "b"} {
		if ack, ok := w.heartbeat(heartbeatOf(s, 5, epoch, 1), late); !ok || ack.Dead {
			t.Errorf("heartbeat of %s after the report: %+v, %v", s, ack, ok)
		}
	}
}
