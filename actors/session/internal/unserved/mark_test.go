package unserved

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

const (
	debit   = "UPDATE accounts SET n = n - 10 WHERE id = 1"
	debit2  = "UPDATE accounts SET n = n - 20 WHERE id = 3"
	credit  = "UPDATE accounts SET n = n + 10 WHERE id = 2"
	note    = "INSERT notes VALUES (1)"
	browse  = "SELECT n FROM accounts"
	lock    = "SELECT n FROM accounts WITH (UPDLOCK) WHERE id = "
	use     = "USE other"
	line    = "INSERT lines VALUES (7)"
	lastID  = "SELECT @@IDENTITY"
	appLock = "EXEC sp_getapplock @LockMode = 'Exclusive', @LockOwner = 'Session', @Resource = "
)

// program plays steps against a mark. A step is "idle" (a pause), "brief" (half of one), "reset", "ended" (the transaction),
// "passed" (to another process), or an outcome and a request, such as "runs: COMMIT".
type program struct {
	Situation
	xactAbort bool
	calls     bool // its requests count as RPCs
	mark      *Mark
}

func (p *program) play(t *testing.T, step string) {
	t.Helper()
	outcome, text, _ := strings.Cut(step, ": ")
	source := ReadSource(tds.PacketSQLBatch, tds.AppendUTF16(nil, text), true, tds.V71)
	skip := Skip{Action: source.Describe(), Client: p.Client, XactAbort: p.xactAbort, LosesState: new(Session).ChangedBy(source.Verdict)}
	skip.call = p.calls
	switch outcome {
	case "brief":
		p.mark = p.mark.AfterIdle(GiveUpAfter / 2)
		return
	case "passed":
		p.mark = Import(p.mark.Export())
		return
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

// Under XACT_ABORT, any error of the server ends the transaction. A driver that sends manager requests then has nothing to
// commit or roll back.
func TestNewWorkAfterAServerErrorUnderXactAbort(t *testing.T) {
	for _, steps := range [][]string{
		{"refused: " + note},
		{"runs: " + browse, "runs: " + note},
	} {
		p := program{Situation: Situation{Client: Client{Transaction: Started}}, xactAbort: true}
		for _, step := range []string{"full: " + debit, "ended", "refused: " + credit, "idle"} {
			p.play(t, step)
		}
		_, p.mark = p.mark.Admit(&Action{Manager: true, Opens: true, Begins: true}, p.Situation)
		p.Transaction = Started
		for _, step := range steps {
			p.play(t, step)
		}
	}
}

func TestMark(t *testing.T) {
	inTransaction := program{Situation: Situation{Client: Client{Transaction: Started}}}
	aborting, pooled := inTransaction, program{Situation: Situation{Client: Client{Pooled: true}}}
	aborting.xactAbort = true
	implicit := program{Situation: Situation{Client: Client{Transaction: Implicit}}, xactAbort: true}
	pooledTransaction, framework, legacy := inTransaction, program{calls: true}, program{calls: true}
	pooledTransaction.Pooled, legacy.Legacy = true, true
	fourWrites := []string{"full: " + browse, "refused: " + note, "refused: " + debit, "refused: " + line}
	for name, tc := range map[string]struct {
		program
		steps []string
	}{
		"write, commit":            {inTransaction, []string{"timeout: " + debit, "refused: " + credit, "runs: " + browse, "fails: COMMIT", "runs: " + debit}},
		"savepoint, commit":        {inTransaction, []string{"missed: ROLLBACK TRAN s", "idle", "runs: " + browse, "refused: " + note, "fails: COMMIT", "runs: " + debit}},
		"savepoint, retry":         {inTransaction, []string{"missed: " + debit + " ROLLBACK TRAN s", "refused: " + debit + " ROLLBACK TRAN s"}},
		"savepoint, rollback":      {inTransaction, []string{"missed: ROLLBACK TRAN s", "runs: ROLLBACK", "runs: " + debit}},
		"savepoint, abort":         {aborting, []string{"missed: ROLLBACK TRAN s", "runs: BEGIN TRAN", "fails: COMMIT", "refused: " + debit}},
		"savepoint, other name":    {aborting, []string{"timeout: SAVE TRAN s", "runs: IF @@TRANCOUNT > 0 ROLLBACK TRAN t", "runs: " + debit}},
		"savepoint, its name":      {aborting, []string{"timeout: SAVE TRAN s", "runs: IF @@TRANCOUNT > 0 ROLLBACK TRAN [s]", "refused: " + debit}},
		"savepoint, variable":      {aborting, []string{"timeout: SAVE TRAN s", "runs: IF @@TRANCOUNT > 0 ROLLBACK TRAN @t", "refused: " + debit}},
		"savepoint of a variable":  {aborting, []string{"timeout: SAVE TRAN @s", "runs: IF @@TRANCOUNT > 0 ROLLBACK TRAN t", "refused: " + debit}},
		"savepoint, passed":        {aborting, []string{"timeout: SAVE TRAN s", "passed", "runs: IF @@TRANCOUNT > 0 ROLLBACK TRAN t", "runs: " + debit}},
		"write, rollback":          {inTransaction, []string{"full: " + debit, "runs: ROLLBACK", "runs: " + credit, "runs: COMMIT"}},
		"write, reset":             {inTransaction, []string{"full: " + debit, "reset", "runs: " + credit}},
		"write, retries":           {inTransaction, []string{"full: " + debit, "timeout: " + debit, "runs: " + debit, "runs: " + credit, "runs: COMMIT"}},
		"write, other values":      {inTransaction, []string{"full: " + debit, "refused: " + debit2, "refused: " + debit, "fails: COMMIT"}},
		"write, no new work":       {inTransaction, []string{"full: " + debit, "idle", "runs: " + browse, "refused: " + note}},
		"write that has run":       {inTransaction, []string{"in part: " + debit, "refused: " + debit}},
		"write with commit":        {inTransaction, []string{"full: " + debit, "fails: " + credit + " COMMIT", "runs: " + credit}},
		"commit with options":      {inTransaction, []string{"full: " + debit, "closes: IF @@TRANCOUNT > 0 COMMIT SET IMPLICIT_TRANSACTIONS OFF"}},
		"nested commit":            {inTransaction, []string{"full: " + debit, "runs: BEGIN TRAN", "closes: COMMIT"}},
		"nested BEGIN":             {inTransaction, []string{"timeout: BEGIN TRAN", "closes: COMMIT"}},
		"skipped rollback":         {inTransaction, []string{"runs: " + debit, "timeout: ROLLBACK", "fails: COMMIT"}},
		"commit of nothing":        {inTransaction, []string{"timeout: COMMIT BEGIN TRAN", "runs: " + debit}},
		"end, then BEGIN":          {inTransaction, []string{"full: ROLLBACK TRAN t", "idle", "runs: BEGIN TRAN t", "refused: " + debit, "closes: COMMIT"}},
		"end, then retry":          {inTransaction, []string{"full: COMMIT", "runs: COMMIT", "runs: " + debit}},
		"abort, nested BEGIN":      {aborting, []string{"timeout: BEGIN TRAN part", "refused: " + debit, "closes: COMMIT"}},
		"scratch work":             {inTransaction, []string{"full: " + debit, "runs: SELECT n INTO #t FROM accounts", "runs: SET DATEFIRST 3"}},
		"read, write":              {inTransaction, []string{"timeout: " + browse, "runs: SELECT 1", "refused: " + note, "idle", "runs: SELECT 1", "fails: COMMIT"}},
		"read, retry":              {inTransaction, []string{"timeout: " + browse, "runs: " + browse, "runs: " + debit}},
		"two reads, retry":         {inTransaction, []string{"timeout: " + browse, "timeout: SELECT 1", "runs: " + browse, "refused: " + debit}},
		"read, commit":             {inTransaction, []string{"runs: " + debit, "full: " + browse, "runs: COMMIT", "refused: " + debit}},
		"read, commit, pause":      {inTransaction, []string{"full: " + browse, "runs: COMMIT", "idle", "runs: " + debit}},
		"read, failed commit":      {inTransaction, []string{"full: " + browse, "refused: " + note, "fails: COMMIT", "refused: " + line, "fails: COMMIT", "idle", "runs: " + line}},
		"read, rollback":           {inTransaction, []string{"full: " + browse, "runs: ROLLBACK", "runs: " + debit}},
		"pool, read, commit":       {pooledTransaction, []string{"full: " + browse, "runs: COMMIT", "runs: " + debit}},
		"read, later read":         {inTransaction, []string{"timeout: " + browse, "idle", "runs: SELECT 1", "runs: " + debit}},
		"read, other table":        {inTransaction, []string{"timeout: " + browse, "idle", "runs: " + note, "runs: " + debit}},
		"read, same table":         {inTransaction, []string{"timeout: " + browse, "idle", "refused: " + debit, "refused: " + note, "fails: COMMIT"}},
		"read, procedure":          {inTransaction, []string{"timeout: " + browse, "idle", "refused: EXEC save"}},
		"lock, other lock":         {inTransaction, []string{"timeout: " + lock + "1", "runs: " + lock + "2", "runs: " + credit}},
		"#table is a read":         {inTransaction, []string{"timeout: SELECT n INTO #t FROM accounts", "runs: COMMIT", "idle", "runs: " + debit}},
		"##table is a read":        {inTransaction, []string{"timeout: SELECT n INTO ##t FROM accounts", "runs: DROP TABLE ##t", "runs: COMMIT", "idle", "runs: " + debit}},
		"##table, filled":          {program{}, []string{"full: INSERT ##t VALUES (1)", "refused: INSERT notes SELECT n FROM ##t"}},
		"application lock":         {program{}, []string{"full: " + appLock + "'a'", "runs: EXEC sp_releaseapplock 'b'", "refused: " + note, "idle", "runs: " + line}},
		"other application lock":   {program{}, []string{"full: " + appLock + "'a'", "runs: " + appLock + "'b'", "runs: " + note}},
		"state, rollback":          {inTransaction, []string{"timeout: " + use, "runs: ROLLBACK", "idle", "runs: " + browse, "refused: " + debit, "fails: COMMIT", "runs: COMMIT", "closes: ROLLBACK " + note}},
		"state, second save":       {program{}, []string{"full: " + use, "idle", "refused: " + debit, "runs: " + browse, "refused: " + credit, "passed", "idle", "runs: " + browse, "closes: " + note}},
		"state, saves that commit": {inTransaction, []string{"full: " + use, "fails: " + debit + " COMMIT", "closes: " + debit + " COMMIT"}},
		"state, save, retry":       {program{}, []string{"full: " + use, "refused: " + debit, "idle", "runs: " + use, "runs: " + note}},
		"state after a write":      {inTransaction, []string{"runs: " + debit, "timeout: " + use, "fails: COMMIT", "runs: " + use, "runs: " + debit}},
		"state, retry":             {program{}, []string{"full: " + use, "runs: " + use, "runs: " + debit}},
		"state, reset":             {program{}, []string{"full: " + use, "full: USE third", "runs: " + use, "refused: " + debit, "reset", "runs: " + debit}},
		"autocommit read":          {program{}, []string{"full: " + browse, "runs: SELECT 1", "refused: " + debit, "brief", "refused: " + debit, "brief", "refused: " + debit}},
		"autocommit read, pause":   {program{}, []string{"full: " + browse, "full: CREATE TABLE #t (n int)", "idle", "runs: " + debit}},
		"autocommit read, polls":   {program{}, []string{"full: " + browse, "brief", "runs: SELECT 1", "runs: SELECT @@ERROR", "brief", "runs: EXEC save"}},
		"autocommit read, retry":   {program{}, []string{"full: " + browse, "passed", "runs: " + browse, "runs: " + debit}},
		"autocommit read, passed":  {program{}, []string{"full: " + browse, "passed", "refused: " + debit, "passed", "idle", "runs: " + browse, "runs: " + note}},
		"autocommit read, reset":   {program{}, []string{"full: " + browse, "reset", "runs: " + debit}},
		"autocommit read, lines":   {program{}, []string{"full: " + browse, "refused: " + debit, "refused: " + debit2, "idle", "runs: " + debit2}},
		"pool, read":               {pooled, []string{"full: " + browse, "runs: " + debit}},
		"framework, read":          {framework, append(slices.Clip(fourWrites), "closes: "+credit)},
		"legacy, read":             {legacy, append(slices.Clip(fourWrites), "refused: "+credit)},
		"batches, read":            {program{}, append(slices.Clip(fourWrites), "refused: "+credit)},
		"autocommit, retry":        {program{}, []string{"full: " + debit, "runs: " + debit, "runs: " + credit}},
		"autocommit, commit":       {program{}, []string{"full: " + debit, "fails: IF @@TRANCOUNT > 0 COMMIT", "runs: " + credit}},
		"identity, then value":     {program{}, []string{"full: " + note, "idle", "refused: " + lastID, "passed", "idle", "runs: " + browse, "refused: " + line, "refused: " + debit, "idle", "runs: " + browse, "runs: " + line}},
		"identity of each row":     {program{}, []string{"full: " + note, "refused: " + lastID, "idle", "refused: " + line, "refused: " + lastID, "idle", "runs: " + note, "runs: " + lastID}},
		"identity after a read":    {program{}, []string{"full: " + note, "idle", "runs: " + browse, "passed", "refused: " + lastID, "refused: " + line, "idle", "runs: " + note, "runs: " + lastID}},
		"insert after a read":      {program{}, []string{"full: " + note, "idle", "runs: " + browse, "runs: " + note, "runs: " + lastID}},
		"identity after a retry":   {program{}, []string{"full: " + note, "runs: " + note, "runs: SELECT SCOPE_IDENTITY()"}},
		"identity after an update": {program{}, []string{"full: " + debit, "runs: " + lastID}},
		"identity of a #table":     {program{}, []string{"full: " + note, "runs: INSERT #t VALUES (1)", "runs: " + lastID}},
		"identity after a commit":  {inTransaction, []string{"full: " + note, "fails: COMMIT", "passed", "refused: " + lastID, "runs: COMMIT", "idle", "refused: " + line, "fails: COMMIT", "runs: " + note, "runs: " + lastID}},
		"identity, rollback":       {inTransaction, []string{"full: " + note, "refused: " + lastID, "runs: ROLLBACK", "runs: " + line}},
		"autocommit, identity":     {program{}, []string{"full: " + note, "idle", "refused: INSERT lines VALUES (@@IDENTITY)"}},
		"autocommit, next row":     {program{}, []string{"full: " + debit, "idle", "runs: " + debit2}},
		"autocommit, #table":       {program{}, []string{"full: INSERT #t VALUES (1)", "refused: INSERT notes SELECT n FROM #t"}},
		"autocommit, new work":     {program{}, []string{"full: " + debit, "refused: " + note, "idle", "runs: DELETE carts", "runs: " + credit}},
		"autocommit, busy":         {program{}, []string{"full: " + debit, "refused: " + debit2, "runs: " + debit2, "runs: " + credit}},
		"skipped BEGIN":            {program{}, []string{"full: BEGIN TRAN " + debit, "idle", "refused: " + note, "fails: COMMIT"}},
		"pool, same statement":     {pooled, []string{"full: " + debit, "refused: " + note, "runs: " + debit2, "runs: " + note}},
		"pool, others":             {pooled, []string{"full: " + debit, "refused: " + note, "refused: " + note, "refused: " + credit, "closes: " + note}},
		"abort, retry":             {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "runs: " + debit, "runs: " + credit, "runs: COMMIT"}},
		"abort, no BEGIN":          {aborting, []string{"timeout: " + debit, "refused: " + debit}},
		"abort, pause, read":       {aborting, []string{"runs: " + debit, "timeout: " + credit, "passed", "idle", "runs: BEGIN TRAN", "runs: " + browse, "runs: " + note, "runs: COMMIT"}},
		"abort, pause, write":      {aborting, []string{"timeout: " + debit, "idle", "refused: " + note, "idle", "runs: " + browse, "runs: " + note}},
		"abort, read at once":      {aborting, []string{"timeout: " + debit, "runs: " + browse, "refused: " + note}},
		"abort of a read, write":   {aborting, []string{"timeout: " + browse, "idle", "runs: " + note}},
		"abort, then incomplete":   {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "refused: " + credit, "passed", "idle", "runs: " + browse, "refused: " + note}},
		"abort, implicit":          {implicit, []string{"timeout: " + debit, "idle", "runs: " + browse, "runs: " + note}},
		"refusal, pause, read":     {aborting, []string{"full: " + debit, "idle", "runs: " + browse, "refused: " + note}},
		"abort, other write":       {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "refused: " + credit, "fails: COMMIT"}},
		"abort, inner commit":      {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "fails: COMMIT", "refused: " + credit, "runs: BEGIN TRAN", "runs: " + credit}},
		"abort, outer commit":      {aborting, []string{"timeout: " + debit, "runs: BEGIN TRAN", "fails: COMMIT", "ended", "fails: IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", "runs: " + credit}},
		"abort after a write":      {aborting, []string{"runs: " + debit, "timeout: " + credit, "runs: BEGIN TRAN", "refused: " + credit, "fails: COMMIT"}},
		"abort of a read":          {aborting, []string{"runs: " + debit, "timeout: " + browse, "runs: BEGIN TRAN", "runs: " + browse, "fails: COMMIT"}},
		"refusal, no abort":        {aborting, []string{"full: " + browse, "runs: BEGIN TRAN", "runs: " + browse, "closes: COMMIT"}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, step := range tc.steps {
				tc.play(t, step)
				checkPassing(t, step, tc.mark)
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

// checkPassing checks that a passed mark keeps each loss and detail, apart from those that Import infers.
func checkPassing(t *testing.T, step string, m *Mark) {
	t.Helper()
	if m == nil {
		return
	}
	got := *Import(m.Export())
	if got.lost&m.lost != m.lost || got.over && !m.over || got.retry != m.retry && got.retry != 0 || got.paused() != m.paused() {
		t.Fatalf("%s: the mark %+v has passed as the weaker %+v", step, *m, got)
	}
	got.lost, got.over, got.retry, got.resultRetry, got.idle, got.firstSave = m.lost, m.over, m.retry, m.resultRetry, m.idle, m.firstSave
	if !reflect.DeepEqual(got.without(0), m.without(0)) {
		t.Fatalf("%s: the mark %+v has passed as %+v", step, *m, got)
	}
}

// released is passed.Incomplete in version 0.20.0.
type released struct {
	Cause                       int32
	KeepsConnection             bool `json:"restartable,omitzero"`
	Restartable, Savepoints     bool
	UnsentWrite, NothingToStore bool `json:",omitzero"`
	Details                     *struct {
		Write, State, Read, Autocommit bool
		Retry, StateRetry, Shape       uint64
		Names                          []uint32
		Refusals, Abort                uint8

		AllNames, InTransaction, Lock, Opens, Nested, AssumesAbort, Inherited, Refused, Idle bool
	}
}

func decode[To any](text []byte) (to To, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err = d.Decode(&to)
	return to, err
}

func TestEarlierReleaseTakesEveryMarkThatItCanEnforce(t *testing.T) {
	after := func(steps ...string) *Mark {
		var p program
		for _, step := range steps {
			p.play(t, step)
		}
		return p.mark
	}
	for m, passes := range map[*Mark]bool{
		after("full: " + note): true, after("full: " + browse): true, after("full: " + use): true, after("full: BEGIN TRAN " + note): true,
		after("full: "+note, "refused: "+lastID): false, skipCall(nil, "p"): false, after("full: SAVE TRAN s"): false,
	} {
		text, err := json.Marshal(m.Export())
		if err != nil {
			t.Fatal(err)
		}
		if old, err := decode[released](text); (err == nil) != passes || old.Details == nil {
			t.Errorf("0.20.0 reads %s with the error %v", text, err)
		}
	}
}

func TestMarksOfEarlierReleases(t *testing.T) {
	write := []string{"idle", "runs: BEGIN TRAN", "runs: " + browse, "refused: " + lastID, "refused: " + note}
	for text, steps := range map[string][]string{
		`{"Restartable":true}`:    append(slices.Clip(write), "closes: COMMIT"),
		`{"NothingToStore":true}`: append(slices.Clip(write), "fails: COMMIT"),
		`{"restartable":true}`:    append(slices.Clip(write), "fails: COMMIT"),

		`{"Details":{"Read":true,"InTransaction":true,"AllNames":true}}`: {"idle", "refused: " + note, "idle", "runs: " + browse, "runs: " + note},
		`{"Details":{"Autocommit":true}}`:                                {"refused: " + note, "idle", "runs: " + debit},
		`{"Details":{"State":true}}`:                                     {"runs: ROLLBACK", "refused: " + note, "idle", "closes: " + note},
	} {
		state, err := decode[passed.Incomplete]([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		p := program{mark: Import(&state)}
		for _, step := range steps {
			p.play(t, step)
		}
	}
}

// skipCall returns the mark after a skipped call of an unread procedure, and a rollback.
func skipCall(m *Mark, procedure string) *Mark {
	text := tds.AppendUTF16(nil, "EXEC "+procedure)
	v := statement.Judge{Code: statement.Unread{}}.Batch(text, true, statement.Settings{})
	return m.After(Skip{Action: ReadSource(tds.PacketSQLBatch, text, true, tds.V71).Describe(), Unread: UnreadCalls(&v, "app")}).AfterRollback()
}

func TestLookupDecidesASkippedCall(t *testing.T) {
	m := Import(skipCall(skipCall(nil, "sign_on"), "other.dbo.[a]]b]").Export())
	texts := m.UnreadCalls()
	if want := []string{"EXEC [app]..[sign_on]", "EXEC [other].[dbo].[a]]b]"}; !slices.Equal(texts, want) {
		t.Fatalf("got %q, want %q", texts, want)
	}
	m = m.AfterLookup(texts[1], false)
	if m.AfterLookup(texts[0], false) != nil || m.AfterFailedLookups() != nil {
		t.Error("a harmless call has left a mark")
	}
	p := program{mark: m.AfterLookup(texts[0], true)}
	for _, step := range []string{"refused: " + note, "runs: ROLLBACK"} {
		p.play(t, step)
	}
	for _, p.mark = range []*Mark{p.mark, m} {
		p.play(t, "runs: EXEC sign_on")
		if p.mark != nil {
			t.Errorf("a retry has left the mark %+v", p.mark)
		}
	}
	for i := range maxCalls {
		m = skipCall(m, "p"+strconv.Itoa(i))
	}
	if len(m.UnreadCalls()) != maxCalls || !m.Firm() {
		t.Errorf("too many calls have left the mark %+v", m)
	}
}
