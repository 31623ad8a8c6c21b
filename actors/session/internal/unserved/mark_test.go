package unserved

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

const (
	debit  = "UPDATE accounts SET n = n - 10 WHERE id = 1"
	debit2 = "UPDATE accounts SET n = n - 20 WHERE id = 3"
	credit = "UPDATE accounts SET n = n + 10 WHERE id = 2"
	note   = "INSERT notes VALUES (1)"
	browse = "SELECT n FROM accounts"
	lock   = "SELECT n FROM accounts WITH (UPDLOCK) WHERE id = "
	use    = "USE other"
)

// program plays steps against a mark. A step is "idle", "reset", "ended" (the transaction), or an outcome and a request, such as "runs: COMMIT".
type program struct {
	Situation
	xactAbort bool
	mark      *Mark
}

func (p *program) play(t *testing.T, step string) {
	t.Helper()
	outcome, text, _ := strings.Cut(step, ": ")
	source := ReadSource(tds.PacketSQLBatch, tds.AppendUTF16(nil, text), true, tds.V71)
	skip := Skip{Action: source.Describe(), Client: p.Client, XactAbort: p.xactAbort, LosesState: new(Session).ChangedBy(source.Verdict)}
	switch outcome {
	case "idle":
		p.mark = p.mark.AfterIdle(GiveUpAfter)
		return
	case "ended":
		p.Client = Client{}
		return
	case "reset":
		p.mark = p.mark.AfterReset(false)
		return
	}
	var got Admission
	got, p.mark = p.mark.Admit(skip.Action, p.Situation)
	if want := map[string]Admission{"refused": Refused, "fails": FailsCommit, "closes": Disconnects}[outcome]; got != want {
		t.Fatalf("%s: got admission %d, want %d", step, got, want)
	}
	switch outcome {
	case "runs":
		p.mark = p.mark.AfterSuccess(skip.Action)
		p.HasWritten = p.Transaction != Autocommit && !skip.Commits && !skip.HasRollback() && (p.HasWritten || skip.Writes)
		if skip.Opens {
			p.Transaction = Started
		}
	case "fails":
		p.HasWritten = false
	case "refused":
		skip.Err = &refusal.Error{Cause: refusal.IncompleteTransaction}
		p.mark = p.mark.After(skip)
	case "full":
		skip.Err = &refusal.Error{Cause: refusal.QueueFull}
		p.mark = p.mark.After(skip)
	case "missed":
		p.mark = p.mark.After(skip.OfMissedSavepoint(p.xactAbort))
		if p.xactAbort {
			p.Client = Client{}
		}
	case "timeout", "in part":
		skip.RanInPart = outcome == "in part"
		if p.mark = p.mark.After(skip); p.xactAbort {
			p.Client = Client{}
		}
	}
}

func TestMark(t *testing.T) {
	inTransaction := program{Situation: Situation{Client: Client{Transaction: Started}}}
	aborting, pooled := inTransaction, program{Situation: Situation{Client: Client{Pooled: true}}}
	aborting.xactAbort = true
	for name, tc := range map[string]struct {
		program
		steps []string
	}{
		"write, commit":        {inTransaction, []string{"timeout: " + debit, "refused: " + credit, "runs: " + browse, "fails: COMMIT", "runs: " + debit}},
		"savepoint, commit":    {inTransaction, []string{"missed: ROLLBACK TRAN s", "idle", "runs: " + browse, "refused: " + note, "fails: COMMIT", "runs: " + debit}},
		"savepoint, retry":     {inTransaction, []string{"missed: " + debit + " ROLLBACK TRAN s", "refused: " + debit + " ROLLBACK TRAN s"}},
		"savepoint, rollback":  {inTransaction, []string{"missed: ROLLBACK TRAN s", "runs: ROLLBACK", "runs: " + debit}},
		"savepoint, abort":     {aborting, []string{"missed: ROLLBACK TRAN s", "runs: BEGIN TRAN", "fails: COMMIT", "refused: " + debit}},
		"write, rollback":      {inTransaction, []string{"full: " + debit, "runs: ROLLBACK", "runs: " + credit, "runs: COMMIT"}},
		"write, reset":         {inTransaction, []string{"full: " + debit, "reset", "runs: " + credit}},
		"write, retries":       {inTransaction, []string{"full: " + debit, "timeout: " + debit, "runs: " + debit, "runs: " + credit, "runs: COMMIT"}},
		"write, other values":  {inTransaction, []string{"full: " + debit, "refused: " + debit2, "refused: " + debit, "fails: COMMIT"}},
		"write, no new work":   {inTransaction, []string{"full: " + debit, "idle", "runs: " + browse, "refused: " + note}},
		"write that has run":   {inTransaction, []string{"in part: " + debit, "refused: " + debit}},
		"write with commit":    {inTransaction, []string{"full: " + debit, "fails: " + credit + " COMMIT", "runs: " + credit}},
		"commit with options":  {inTransaction, []string{"full: " + debit, "closes: IF @@TRANCOUNT > 0 COMMIT SET IMPLICIT_TRANSACTIONS OFF"}},
		"nested commit":        {inTransaction, []string{"full: " + debit, "runs: BEGIN TRAN", "closes: COMMIT"}},
		"nested BEGIN":         {inTransaction, []string{"timeout: BEGIN TRAN", "closes: COMMIT"}},
		"skipped rollback":     {inTransaction, []string{"runs: " + debit, "timeout: ROLLBACK", "fails: COMMIT"}},
		"commit of nothing":    {inTransaction, []string{"timeout: COMMIT BEGIN TRAN", "runs: " + debit}},
		"end, then BEGIN":      {inTransaction, []string{"full: ROLLBACK TRAN t", "idle", "runs: BEGIN TRAN t", "refused: " + debit, "closes: COMMIT"}},
		"end, then retry":      {inTransaction, []string{"full: COMMIT", "runs: COMMIT", "runs: " + debit}},
		"abort, nested BEGIN":  {aborting, []string{"timeout: BEGIN TRAN part", "refused: " + debit, "closes: COMMIT"}},
		"scratch work":         {inTransaction, []string{"full: " + debit, "runs: SELECT n INTO #t FROM accounts", "runs: SET DATEFIRST 3"}},
		"read, write":          {inTransaction, []string{"timeout: " + browse, "runs: SELECT 1", "refused: " + note, "idle", "runs: SELECT 1", "fails: COMMIT"}},
		"read, retry":          {inTransaction, []string{"timeout: " + browse, "runs: " + browse, "runs: " + debit}},
		"two reads, retry":     {inTransaction, []string{"timeout: " + browse, "timeout: SELECT 1", "runs: " + browse, "refused: " + debit}},
		"read, commit":         {inTransaction, []string{"runs: " + debit, "full: " + browse, "runs: COMMIT", "runs: " + debit}},
		"read, later read":     {inTransaction, []string{"timeout: " + browse, "idle", "runs: SELECT 1", "runs: " + debit}},
		"read, other table":    {inTransaction, []string{"timeout: " + browse, "idle", "runs: " + note, "runs: " + debit}},
		"read, same table":     {inTransaction, []string{"timeout: " + browse, "idle", "refused: " + debit, "refused: " + note, "fails: COMMIT"}},
		"read, procedure":      {inTransaction, []string{"timeout: " + browse, "idle", "refused: EXEC save"}},
		"lock, other lock":     {inTransaction, []string{"timeout: " + lock + "1", "runs: " + lock + "2", "runs: " + credit}},
		"#table is a read":     {inTransaction, []string{"timeout: SELECT n INTO #t FROM accounts", "runs: COMMIT", "runs: " + debit}},
		"state, rollback":      {inTransaction, []string{"timeout: " + use, "runs: ROLLBACK", "idle", "runs: " + browse, "refused: " + debit, "fails: COMMIT", "runs: COMMIT", "refused: ROLLBACK " + note}},
		"state after a write":  {inTransaction, []string{"runs: " + debit, "timeout: " + use, "fails: COMMIT", "runs: " + use, "runs: " + debit}},
		"state, retry":         {program{}, []string{"full: " + use, "runs: " + use, "runs: " + debit}},
		"state, reset":         {program{}, []string{"full: " + use, "full: USE third", "runs: " + use, "refused: " + debit, "reset", "runs: " + debit}},
		"autocommit read":      {program{}, []string{"full: " + browse, "full: CREATE TABLE #t (n int)", "runs: " + debit}},
		"autocommit, retry":    {program{}, []string{"full: " + debit, "runs: " + debit, "runs: " + credit}},
		"autocommit, commit":   {program{}, []string{"full: " + debit, "fails: IF @@TRANCOUNT > 0 COMMIT", "runs: " + credit}},
		"identity, then value": {program{}, []string{"full: " + note, "idle", "runs: SELECT @@IDENTITY", "refused: INSERT lines VALUES (7)"}},
		"autocommit, identity": {program{}, []string{"full: " + note, "idle", "runs: SELECT @@IDENTITY", "refused: INSERT lines VALUES (@@IDENTITY)"}},
		"autocommit, #table":   {program{}, []string{"full: INSERT #t VALUES (1)", "refused: INSERT notes SELECT n FROM #t"}},
		"autocommit, new work": {program{}, []string{"full: " + debit, "refused: " + note, "idle", "runs: DELETE carts", "runs: " + credit}},
		"autocommit, busy":     {program{}, []string{"full: " + debit, "refused: " + debit2, "runs: " + debit2, "runs: " + credit}},
		"skipped BEGIN":        {program{}, []string{"full: BEGIN TRAN " + debit, "idle", "refused: " + note, "fails: COMMIT"}},
		"pool, same statement": {pooled, []string{"full: " + debit, "refused: " + note, "runs: " + debit2, "runs: " + note}},
		"pool, others":         {pooled, []string{"full: " + debit, "refused: " + note, "refused: " + note, "refused: " + credit, "closes: " + note}},
		"abort, retry":         {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "runs: " + debit, "runs: " + credit, "runs: COMMIT"}},
		"abort, no BEGIN":      {aborting, []string{"timeout: " + debit, "refused: " + debit}},
		"abort, other write":   {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "refused: " + credit, "fails: COMMIT"}},
		"abort, inner commit":  {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "fails: COMMIT", "refused: " + credit, "runs: BEGIN TRAN", "runs: " + credit}},
		"abort, outer commit":  {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "fails: COMMIT", "ended", "fails: IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", "runs: " + credit}},
		"abort after a write":  {aborting, []string{"runs: " + debit, "timeout: " + credit, "runs: BEGIN TRAN", "refused: " + credit, "fails: COMMIT"}},
		"abort of a read":      {aborting, []string{"runs: " + debit, "timeout: " + browse, "runs: BEGIN TRAN", "runs: " + browse, "fails: COMMIT"}},
		"refusal, no abort":    {aborting, []string{"full: " + browse, "runs: BEGIN TRAN", "runs: " + browse, "closes: COMMIT"}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, step := range tc.steps {
				tc.play(t, step)
				if p := tc.mark.Export(); p != nil && p.Details != nil && !reflect.DeepEqual(Import(p), tc.mark) {
					t.Fatalf("%s: the mark %+v has passed as %+v", step, tc.mark, Import(p))
				}
			}
		})
	}
}

func TestODBCKeepsItsConnectionOnlyWithAChainedBegin(t *testing.T) {
	p := program{Situation: Situation{Client: Client{Transaction: Empty}, NeedsChainedBegin: true}}
	p.play(t, "timeout: "+debit)
	for chained, want := range map[bool]Admission{true: FailsCommit, false: Disconnects} {
		if got, _ := p.mark.Admit(describeManager(&tds.TransMgr{Type: tds.TMCommit, BeginNext: chained}), p.Situation); got != want {
			t.Errorf("chained %t: got %d, want %d", chained, got, want)
		}
	}
}

// released is passed.Incomplete in version 0.19.0.
type released struct {
	Cause                       int32
	Restartable, Savepoints     bool
	UnsentWrite, NothingToStore bool `json:",omitzero"`
}

func convert[To any](t *testing.T, from any) (to To, err error) {
	t.Helper()
	b, err := json.Marshal(from)
	if err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	err = d.Decode(&to)
	return to, err
}

func TestMarkPassesConservatively(t *testing.T) {
	for text, passes := range map[string]bool{debit: true, browse: false, use: false} {
		p := program{Situation: Situation{Client: Client{Transaction: Started}}}
		p.play(t, "full: "+text)
		if old, err := convert[released](t, p.mark.Export()); (err == nil) != passes || passes && old != (released{Cause: 50005}) {
			t.Errorf("%s: 0.19.0 reads %+v, %v", text, old, err)
		}
	}
	for from, commit := range map[any]string{
		released{Restartable: true}:              "closes",
		released{NothingToStore: true}:           "fails",
		passed.Incomplete{KeepsConnection: true}: "fails",
	} {
		state, err := convert[passed.Incomplete](t, from)
		if err != nil {
			t.Fatal(err)
		}
		p := program{mark: Import(&state)}
		for _, step := range []string{"idle", "runs: BEGIN TRAN", "runs: " + browse, "refused: " + note, commit + ": COMMIT"} {
			p.play(t, step)
		}
	}
}
