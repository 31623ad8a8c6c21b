package atomicity

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	transfersPerProgram = 4
	duplicateKey        = 2627
	noTransaction       = 3903
	noSavepoint         = 6401
	firstSluiceError    = 50000
)

// A program is a client that makes a few transfers, and never reconnects.
type program struct {
	*site
	choices, faults *rand.Rand
	neighbors       []*neighbor

	mode              mode
	policy            policy
	pinned, xactAbort bool

	client        *tdstest.Client
	disconnected  bool
	metOutage     bool
	upgrades      int
	formerServer  bool // an upgrade has run while the bucket had a mistaken address
	history       history
	survived      []string // the causes of skips since the last commit
	autocommitOff bool
	inTransaction bool // see noteTransaction
	prepared      int  // the handle of update; 0: none
	transfer      *transfer
	undone        string // what rolled back an acknowledged write; no request may succeed afterwards
	violations    []error
}

func runProgram(s *site, seed uint64) {
	p := &program{site: s, choices: rand.New(rand.NewPCG(seed, 0)), faults: rand.New(rand.NewPCG(seed, 1)), transfer: &transfer{}}
	p.chooseHabits()
	version := pick(p.choices, p.mode.versions...)
	if p.oneIn(3) {
		version = p.mode.versions[0] // favor TDS 7.1, where the node must infer transactions
	}
	for range poolSize {
		p.neighbors = append(p.neighbors, &neighbor{site: s, version: version, account: s.openAccounts(1)})
	}
	var transfers []*transfer
	for range transfersPerProgram {
		t := s.newTransfer()
		if p.mode.switches {
			t.sequel = s.newTransfer()
		}
		transfers = append(transfers, t)
	}
	p.relay.forgetFailures()
	p.logIn(version)
	for i, t := range transfers {
		// Fresh streams keep the timing of one transfer from changing the next.
		p.choices = rand.New(rand.NewPCG(seed, uint64(2*i+2)))
		p.faults = rand.New(rand.NewPCG(seed, uint64(2*i+3)))
		p.transfer = t
		p.runTransfer()
	}
	_ = p.client.Close()
	for _, n := range p.neighbors {
		n.close()
		p.violations = append(p.violations, n.audit())
	}
	for _, t := range transfers {
		p.audit(t)
		if t.sequel != nil {
			p.audit(t.sequel)
		}
	}
	s.seen.add("programs")
	trace := s.trace.take()
	if err := errors.Join(p.violations...); err != nil {
		s.t.Errorf("seed %d: %v\nThe program uses %q, and %s.\n%s", seed, err, p.habits(), p.policy, trace)
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (p *program) oneIn(n int) bool { return p.choices.IntN(n) == 0 }

func (p *program) chooseHabits() {
	p.mode = pick(p.choices, modes...)
	p.pinned = p.oneIn(4)
	p.xactAbort = p.oneIn(2)
	p.policy = p.choosePolicy()
}

func (p *program) habits() []string {
	all := []string{p.mode.in(p.client.Version)}
	if p.pinned {
		all = append(all, "a pin")
	}
	if p.xactAbort {
		all = append(all, "XACT_ABORT")
	}
	return all
}

func (p *program) logIn(v tds.Version) {
	login := p.server
	login.library = p.mode.library
	testwait.Until(p.t, "the program logs in", func() bool {
		p.client, _ = login.connect(p.node.Addr(p.node.Ports.TDS), v)
		return p.client != nil
	})
	p.setUp()
}

// setUp creates the session state that the program has throughout.
func (p *program) setUp() {
	if p.pinned {
		p.insist(batch("IF OBJECT_ID('tempdb..#work') IS NULL CREATE TABLE #work (n int)"))
	}
	if p.xactAbort {
		p.insist(batch("SET XACT_ABORT ON"))
	}
	if p.oneIn(2) {
		p.prepared = handleIn(p.send(rpc(tds.ProcPrepare, outputParam(0), textParam(updateParams), textParam(update), intParam(1))).Response)
	}
}

// send runs a request, unless the program has lost its connection.
func (p *program) send(q request) result {
	if p.disconnected {
		return result{err: os.ErrClosed}
	}
	start := time.Now()
	earlierFailures := len(p.relay.unresolvedFailures())
	hadDescriptor := p.client.Transaction != 0
	r := p.exchange(q)
	r.waited, r.hadDescriptor = time.Since(start), hadDescriptor
	number := errorNumber(r.Response)
	p.disconnected = endsConnection(r.err)
	if r.err != nil {
		p.trace.add("program: gets %v", r.err)
		p.seen.add(fmt.Sprintf("error %d (disconnected: %v, after an outage: %v)", number, p.disconnected, p.metOutage))
	}
	switch {
	case errors.Is(r.err, os.ErrDeadlineExceeded):
		p.violate("no response to %s", q.name)
	case p.lacksSavepoint(q, number):
	case number != 0 && number != duplicateKey && number < firstSluiceError:
		p.violate("error %d, which a direct connection would not get", number)
	case p.disconnected:
		p.checkDisconnect(q, r)
	case r.refusedForMark():
		p.checkRefusal(q)
	case p.ignoresErrors && slices.Contains(waitErrors, number):
		p.violate("error %d, although every request must wait with ignores_errors", number)
	case r.succeeded() && p.undone != "":
		p.violate("the program is still connected, although %s rolled back its write", p.undone)
		p.undone = ""
	}
	if r.succeeded() { // a failure during the request may have followed its response, so it remains
		p.relay.resolveFailures(earlierFailures)
	}
	p.noteTransaction(q, r)
	p.noteResult(q, r, start)
	return r
}

// lacksSavepoint reports whether a rollback has failed as it would on a direct connection: the program has ignored that
// its savepoint was never set, or that a timeout under XACT_ABORT has ended the transaction.
func (p *program) lacksSavepoint(q request, number int32) bool {
	switch {
	case q.name != undoFee || p.disconnected:
		return false
	case p.transfer.aborted:
		return number == noSavepoint || number == noTransaction
	}
	return number == noSavepoint && p.history.has(func(s skip) bool { return s.key == setSavepoint })
}

// insist repeats an idempotent request until the program accepts its result.
func (p *program) insist(q request) {
	p.retry(q.name, func() bool { return p.accepts(p.send(q)) })
}

func (p *program) retry(what string, attempt func() bool) {
	if !rig.Eventually(p.t.Context(), testwait.Timeout, func() bool { return p.disconnected || attempt() || len(p.violations) > 0 }) {
		p.violate("%s never succeeds", what)
	}
}

// permitRollback precedes each action by which the program itself may end its transaction.
func (p *program) permitRollback() {
	if undone := p.relay.forgetWrites(); p.transfer.wrote {
		p.undone = cmp.Or(p.undone, undone)
	}
	p.transfer.wrote = false
}

func (p *program) violate(format string, args ...any) {
	p.trace.add("VIOLATION: "+format, args...)
	p.violations = append(p.violations, fmt.Errorf(format, args...))
}
