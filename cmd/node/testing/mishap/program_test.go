package mishap

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	commandTimeout = 30 * time.Second
	cancelTimeout  = 5 * time.Second // a driver then closes its connection
	fatalClass     = 20
)

var errTimeout = errors.New("the command timeout")

// A program is a client with autocommit off that never reconnects.
type program struct {
	site      *site
	id        int
	random    *rand.Rand
	driver    driver
	habit     habit
	xactAbort bool

	client       *tdstest.Client
	settings     []setting // those that it has sent, whatever the response
	transfers    []*transfer
	history      history
	autocommit   bool // the driver's mode
	disconnected bool
	seen         map[string]bool // situations that have occurred
	trace        []string
	violations   []string
}

// An outcome is what a program believes about a transaction.
type outcome string

const (
	abandoned outcome = "abandoned"
	inDoubt   outcome = "in doubt"
	committed outcome = "committed"
)

// A transfer is one transaction. Each of its writes inserts a row.
type transfer struct {
	id, writes int
	outcome    outcome
	failed     bool // a request has failed
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)))
}

func (p *program) String() string {
	return fmt.Sprintf("a program that %s, with %s and XACT_ABORT %t", p.habit.name, p.driver.name, p.xactAbort)
}

func (p *program) idle(low, high time.Duration) {
	testwait.Pause(p.site.t.Context(), between(p.random, low, high))
}

func (p *program) note(format string, args ...any) {
	p.trace = append(p.trace, fmt.Sprintf("%8.3f ", time.Since(p.site.started).Seconds())+fmt.Sprintf(format, args...))
}

func (p *program) violate(format string, args ...any) {
	p.violations = append(p.violations, fmt.Sprintf(format, args...))
}

func (p *program) report() string {
	return fmt.Sprintf("%v: %s\n%s", p, strings.Join(p.violations, "; "), strings.Join(p.trace, "\n"))
}

// startUp sets the program's options and turns autocommit off. It ignores errors.
func (p *program) startUp() {
	requests := []request{p.change(set, lockTimeout(p.id)), p.driver.off}
	if p.xactAbort {
		requests = append(requests, p.change(set, xactAbort))
	}
	p.random.Shuffle(len(requests), func(i, j int) { requests[i], requests[j] = requests[j], requests[i] })
	for _, q := range requests {
		_ = p.send(q)
	}
}

func (p *program) newTransfer() *transfer {
	t := &transfer{id: int(p.site.transfers.Add(1)), outcome: abandoned}
	p.transfers = append(p.transfers, t)
	return t
}

// transact runs one transaction. It calls before, if that is not nil, with the index of each step.
func (p *program) transact(steps []kind, before func(step int)) *transfer {
	t := p.newTransfer()
	for i, step := range steps {
		if before != nil {
			before(i)
		}
		if step == writeAlone {
			p.writeAlone()
			continue
		}
		q := p.requestFor(step, t)
		err := p.perform(q)
		for step == lock && errors.Is(err, errTimeout) {
			err = p.perform(q)
		}
		t.record(step, err)
		switch step {
		case switchOn: // Microsoft's ODBC driver stays in manual mode if its commit fails
			p.autocommit = err == nil || errors.Is(err, errNoTransaction) || !p.driver.beginsItself
		case switchOff:
			p.autocommit = false
		}
		if err != nil && p.habit.rollsBack {
			_ = p.perform(p.driver.rollback)
			break
		}
	}
	return t
}

// writeAlone runs a write that the program expects to be stored without a commit. It repeats it after a timeout.
func (p *program) writeAlone() {
	t := p.newTransfer()
	t.writes = 1
	q, err := p.requestFor(writeAlone, t), errTimeout
	for errors.Is(err, errTimeout) {
		err = p.perform(q)
	}
	if err == nil {
		t.outcome = committed
		p.seen[storedAlone] = true
	}
}

// record adds the result of a step.
func (t *transfer) record(step kind, err error) {
	t.failed = t.failed || err != nil
	switch {
	case step == write:
		t.writes++
	case step != commit && step != switchOn:
	case err == nil:
		t.outcome = committed
	case errorNumber(err) != incompleteTransaction:
		t.outcome = inDoubt
	}
}

func (p *program) perform(q request) error {
	return p.driver.perform(q, p.client.Transaction != 0, p.autocommit, p.send)
}

func (p *program) send(q request) error {
	_, err := p.query(q)
	return err
}

// query runs a request, and checks that its error has a permitted cause.
func (p *program) query(q request) (tdstest.Response, error) {
	switch {
	case q.send == nil:
		return tdstest.Response{}, nil
	case p.disconnected:
		return tdstest.Response{}, net.ErrClosed
	}
	p.idle(0, 10*time.Millisecond)
	p.note("%s", q.text)
	start := time.Now()
	r, err := exchange(p.client, q)
	if err != nil {
		p.note("    %v", err)
	}
	if p.site.delayed(start) {
		p.seen[delayOf(q.kind)] = true
	}
	p.disconnected = endsConnection(err)
	p.history.waited(start)
	p.judge(q.kind, err)
	return r, err
}

func exchange(c *tdstest.Client, q request) (tdstest.Response, error) {
	return exchangeWithin(commandTimeout, c, q)
}

// exchangeWithin sends a request and reads its response. At the timeout, it cancels the request.
func exchangeWithin(timeout time.Duration, c *tdstest.Client, q request) (tdstest.Response, error) {
	_ = c.Conn().SetDeadline(time.Now().Add(timeout + cancelTimeout))
	if err := q.send(c); err != nil {
		return tdstest.Response{}, err
	}
	timer := time.AfterFunc(timeout, func() { _ = c.Attention() })
	r, err := c.Read()
	if timer.Stop() {
		return r, cmp.Or(err, r.Err())
	}
	return r, cmp.Or(awaitAcknowledgement(c, r, err), errTimeout)
}

// awaitAcknowledgement discards responses, starting with r, as a driver does after a cancel.
func awaitAcknowledgement(c *tdstest.Client, r tdstest.Response, err error) error {
	for ; !endsConnection(cmp.Or(err, r.Err())); r, err = c.Read() {
		if done, _ := r.Done(); done.Status&tds.DoneAttention != 0 {
			return nil
		}
	}
	return cmp.Or(err, r.Err())
}

func endsConnection(err error) bool {
	e, inResponse := errors.AsType[*tds.ServerError](err)
	return err != nil && !errors.Is(err, errTimeout) && (!inResponse || e.Class >= fatalClass)
}

func errorNumber(err error) int32 {
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return e.Number
	}
	return 0
}

// checkSettings asks for the program's settings.
func (p *program) checkSettings() {
	if p.history.skippedState { // its writes are refused instead
		return
	}
	expression, want := p.describeSettings()
	r, err := p.query(statement(read, "SELECT "+expression))
	if got, _ := tds.ScalarText(r.Message.Payload, p.driver.version, false); err == nil && got != want {
		p.violate("a setting is lost: %s is %q, want %q", expression, got, want)
	}
}
