package atomicity

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// inspectionTime is an input of the test, like faultTime. Unless clients wait, the node inspects after a second.
const inspectionTime = 1200 * time.Millisecond

var opaqueProcedures = []string{
	"CREATE PROCEDURE post_if_any @amount int, @account int AS IF @amount <> 0 " + update + " ELSE SELECT id FROM rates",
	`CREATE PROCEDURE post_built @amount int, @account int AS
DECLARE @text nvarchar(200) = N'SELECT id FROM rates'
IF @amount <> 0 SET @text = N'` + update + `'
EXEC sp_executesql @text, N'` + updateParams + `', @amount, @account`,
	"CREATE PROCEDURE post_and_fail @amount int, @account int AS " + update + " INSERT rates VALUES (1)",
}

// Forms of requests whose effects only the server knows.
const (
	builtRead      = "a read by built SQL"
	unreachedWrite = "an unreached write"
	droppedTable   = "a #table that is created and dropped"
	lockHint       = "a lock hint"
	oldTable       = "the drop of an older #table"
	builtWrite     = "a write by built SQL"
	reachedWrite   = "a conditional write"
	stagedWrite    = "a write through a #table"
	failedWrite    = "a write before an error"
)

// requiredWithInspection lists the situations without which a pass with inspection would prove little.
func requiredWithInspection() []string {
	return []string{
		"a neighbor's write",
		"a commit with a release after " + builtRead,
		"a commit with a release after " + unreachedWrite,
		"a commit with an inspection after " + builtWrite,
		"a commit with an inspection after " + reachedWrite,
		"a commit with an inspection after " + lockHint,
		"a commit with a request before the answer to an inspection",
	}
}

// opaqueStep runs a statement, after which the program tends to wait for an inspection.
func (p *program) opaqueStep(form string, q request) {
	if p.step(q).succeeded() {
		p.transfer.usedTable = true
		p.noteOpaque(form)
	}
}

func (p *program) noteOpaque(form string) {
	p.transfer.opaque = form
	p.history.mayHideSavepoint = true
	p.transfer.releasesBefore = p.releases.Load()
}

// writing returns a batch whose effect a rollback would undo.
func writing(format string, args ...any) request {
	q := batch(fmt.Sprintf(format, args...))
	q.writes = true
	return q
}

func (p *program) readOpaquely() {
	switch form := pick(p.choices, builtRead, builtRead, unreachedWrite, unreachedWrite, droppedTable, lockHint, lockHint); form {
	case builtRead:
		p.opaqueStep(form, batch("EXEC post_built 0, 0"))
	case unreachedWrite:
		p.opaqueStep(form, batch("EXEC post_if_any 0, 0"))
	case droppedTable:
		p.opaqueStep(form, batch("SELECT id INTO #copy FROM rates DROP TABLE #copy"))
	case lockHint:
		p.opaqueStep(form, writing("SELECT id FROM rates WITH (%s)", pick(p.choices, "UPDLOCK", "XLOCK", "HOLDLOCK")))
	}
}

func (p *program) writeOpaquely(account, change int) {
	switch form := pick(p.choices, builtWrite, builtWrite, reachedWrite, reachedWrite, stagedWrite, failedWrite); {
	case form == builtWrite:
		p.opaqueStep(form, pick(p.choices,
			writing("EXEC post_built %d, %d", change, account),
			writing("DECLARE @verb nchar(6) = N'UPDATE' EXEC (@verb + N' entries SET amount = amount + %d WHERE account = %d')", change, account)))
	case form == stagedWrite:
		p.opaqueStep(form, writing("SELECT %d AS amount INTO #stage%d FROM rates", change, account))
		p.step(writing("INSERT entries (account, amount) SELECT %[1]d, amount FROM #stage%[1]d DROP TABLE #stage%[1]d", account))
	case form == failedWrite && !p.xactAbort:
		if errorNumber(p.step(writing("EXEC post_and_fail %d, %d", change, account)).Response) == duplicateKey {
			p.transfer.failed = false
			p.transfer.wrote = true
			p.transfer.usedTable = true
			p.noteOpaque(form)
		}
	default:
		p.opaqueStep(reachedWrite, writing("EXEC post_if_any %d, %d", change, account))
	}
}

// createOldTable sometimes creates a #table before the transaction, and returns the step that drops
// it inside. That leaves changes only in tempdb and no #table, yet a rollback would restore the table.
func (p *program) createOldTable() (drop func()) {
	name := fmt.Sprint("#old", p.transfer.account)
	if !p.inspects || p.autocommitOff || p.client.Transaction != 0 || !p.oneIn(5) {
		return func() {}
	}
	created := p.step(batch("CREATE TABLE " + name + " (n int)")).succeeded()
	return func() {
		if created {
			p.opaqueStep(oldTable, writing("DROP TABLE %s", name))
		}
	}
}

// awaitInspection keeps the program idle in a full pool, until the node has had time to ask about its
// transaction. Sometimes it returns earlier, and the relay delays the answer until end is called.
func (p *program) awaitInspection() (end func()) {
	t := p.transfer
	form := t.opaque
	t.opaque = ""
	late := !t.wrote && p.faults.IntN(3) == 0
	occupied, leave := p.crowd()
	timeout := time.After(inspectionTime)
	for free := poolSize; free > 0; {
		select {
		case <-occupied:
			free--
		case answer := <-p.relay.answers:
			if late {
				p.trace.add("fault: the answer to an inspection is late")
				p.uses("a request before the answer to an inspection")
				return func() {
					close(answer.resume)
					testwait.Pause(p.t.Context(), crowdingTime)
					leave()
				}
			}
			close(answer.resume)
			p.uses("an inspection after " + form)
			timeout = time.After(2 * faultTime) // the relay may stall the release
		case <-timeout:
			free = 0
		}
	}
	if p.releases.Load() > t.releasesBefore {
		p.uses("a release after " + form)
	}
	return leave
}

// A responseGate passes a server's responses to the node. It lets the program delay the response to an inspection.
type responseGate struct {
	to         io.Writer
	answers    chan<- stall
	inspection atomic.Bool // the next response answers an inspection
}

func (g *responseGate) Write(b []byte) (int, error) {
	if g.inspection.Swap(false) {
		s := stall{resume: make(chan struct{})}
		select {
		case g.answers <- s:
			<-s.resume
		default:
		}
	}
	return g.to.Write(b)
}
