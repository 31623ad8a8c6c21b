package unserved

import (
	"encoding/json"
	"testing"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/pooling/passed"
)

func TestFlagsOfAMark(t *testing.T) {
	started, aborts := Request{Transaction: Started}, Request{Transaction: Started, XactAbort: true}
	for name, tc := range map[string]struct {
		skip Skip
		want Mark
	}{
		"unsent write":                {Skip{Request: started, MayWrite: true}, Restartable | UnsentWrite | NothingToStore},
		"sent write":                  {Skip{Request: started, MayWrite: true, Sent: true}, Restartable},
		"second write":                {Skip{Request: started, MayWrite: true, AfterWrite: true, Savepoints: true}, Restartable | UnsentWrite | Savepoints},
		"write and COMMIT":            {Skip{Request: started, MayWrite: true, Controls: true}, Restartable | UnsentWrite},
		"implicit write":              {Skip{Request: Request{Transaction: Implicit}, MayWrite: true}, UnsentWrite | NothingToStore},
		"lone BEGIN":                  {Skip{Controls: true, Opens: true}, Restartable},
		"XACT_ABORT, read":            {Skip{Request: aborts}, Restartable | NothingToStore},
		"XACT_ABORT, sent read":       {Skip{Request: aborts, Sent: true}, Restartable | NothingToStore},
		"XACT_ABORT, unsent write":    {Skip{Request: aborts, MayWrite: true}, Restartable | UnsentWrite | NothingToStore},
		"XACT_ABORT, lone BEGIN":      {Skip{Request: Request{XactAbort: true}, Controls: true}, Restartable},
		"XACT_ABORT, BEGIN and write": {Skip{Request: Request{XactAbort: true}, MayWrite: true, Controls: true, Opens: true}, UnsentWrite},
		"XACT_ABORT, the same, sent":  {Skip{Request: Request{XactAbort: true}, MayWrite: true, Controls: true, Sent: true}, Restartable},
		"XACT_ABORT, implicit write":  {Skip{Request: Request{Transaction: Implicit, XactAbort: true}, MayWrite: true}, UnsentWrite | NothingToStore},
	} {
		if got := Mark(0).After(Canceled, tc.skip); got != Canceled|tc.want {
			t.Errorf("%s: got %b, want %b", name, got, Canceled|tc.want)
		}
	}
}

func TestLaterSkipsOnlyTightenAMark(t *testing.T) {
	cause := refusedWith(refusal.QueueTimeout)
	for name, tc := range map[string]struct {
		before Mark
		skip   Skip
		want   Mark
	}{
		"read":             {UnsentWrite | NothingToStore, Skip{}, UnsentWrite | NothingToStore},
		"ROLLBACK":         {NothingToStore, Skip{Controls: true}, 0},
		"unsent write":     {NothingToStore, Skip{MayWrite: true}, UnsentWrite | NothingToStore},
		"sent write":       {NothingToStore, Skip{MayWrite: true, Sent: true}, 0},
		"no flag is added": {0, Skip{Request: Request{Transaction: Started}}, 0},
	} {
		if got := (cause | tc.before).After(Canceled, tc.skip); got != cause|tc.want {
			t.Errorf("%s: got %b, want %b", name, got, cause|tc.want)
		}
	}
}

// Version 0.13.0 declines a client whose state has an unknown field.
func TestMarkOfVersion013KeepsItsRulesAndItsFormat(t *testing.T) {
	const state = `{"Cause":0,"Restartable":true,"Savepoints":false}`
	var p passed.Incomplete
	if err := json.Unmarshal([]byte(state), &p); err != nil {
		t.Fatal(err)
	}
	m := Import(&p)
	if _, clears := m.Admits(Begins, false); !clears || m.HidesRollback() || m.SurvivesCommit() {
		t.Errorf("the mark is %b", m)
	}
	if got, err := json.Marshal(m.Export()); err != nil || string(got) != state {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestLostStatePassesThroughAnUpgrade(t *testing.T) {
	write := Skip{Request: Request{Transaction: Started}, MayWrite: true}
	m := Mark(0).After(Canceled, write)
	if !Import(m.Export()).SurvivesCommit() {
		t.Fatal("a skipped write alone closes the connection")
	}
	lost := m.AfterLostState()
	if got := Import(lost.Export()); got != lost&^lostState || got.SurvivesCommit() || got.After(Canceled, write).SurvivesCommit() || !got.HidesRollback() {
		t.Errorf("the mark %b has become %b", lost, got)
	}
}
