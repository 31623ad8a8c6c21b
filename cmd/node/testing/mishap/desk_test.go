package mishap

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// patience is the timeout of a request that no stall delays.
const patience = 2 * time.Minute

// A reaction is what a program does after an error.
type reaction string

const (
	ignores reaction = "ignores errors"
	givesUp reaction = "gives up after an error"
	retries reaction = "retries once"
)

// A profile is what distinguishes ordinary programs, apart from their tasks.
type profile struct {
	id          int
	application string
	driver      driver
	pool        string // the name of a library whose pools lend a connection without a reset, and leave it no pause
	mode        commitMode
	reaction    reaction
	timeout     time.Duration // the command timeout
	xactAbort   bool
	sqlrdd      bool
	prepares    bool // it sends its inserts as RPCs
	polls       bool // it reads while its user is idle
}

func randomProfile(r *rand.Rand, id int) profile {
	p := profile{
		id: id, application: pick(r, "Sales", "Stock"), driver: pick(r, drivers...), mode: pick(r, automatic, manual),
		reaction: pick(r, ignores, ignores, givesUp, retries), timeout: pick(r, 3*time.Second, 3*time.Second, 7*time.Second, patience),
		prepares: r.IntN(3) == 0,
	}
	switch r.IntN(8) {
	case 0:
		p.sqlrdd = true
	case 1:
		p.polls = true
	case 2, 3:
		// After a timeout, XACT_ABORT would make a retry run outside its transaction, also on a direct connection.
		p.xactAbort, p.reaction = true, pick(r, ignores, givesUp)
	case 4:
		p.pool, p.reaction = pick(r, "Tedious", "Microsoft JDBC Driver 12.10"), givesUp
		p.driver = driverNamed("IMPLICIT_TRANSACTIONS in TDS 7.4")
		if p.pool == "Tedious" {
			p.driver = driverNamed("manager requests")
		}
	}
	return p
}

func driverNamed(name string) driver {
	return drivers[slices.IndexFunc(drivers, func(d driver) bool { return d.name == name })]
}

func (p profile) host() string { return fmt.Sprintf("O'Néil-%d", p.id) }

func (p profile) login() tds.Login7 {
	l := tds.Login7{Version: p.driver.version, Database: "app1", HostName: p.host(), AppName: p.application, CltIntName: p.pool}
	if p.driver.beginsItself {
		l.CltIntName = "ODBC"
	}
	return l
}

func (p profile) String() string {
	return fmt.Sprintf("desk %d of %s, which %s, with %s (autocommit %t, XACT_ABORT %t, pool %q, polling %t, timeout %v)",
		p.id, p.application, p.reaction, p.driver.name, p.mode == automatic, p.xactAbort, p.pool, p.polls, p.timeout)
}

// A job is one run of a task.
type job struct {
	task
	id      int
	began   time.Time
	answers []answer // of the steps that the program has reached
	outcome outcome  // with autocommit off

	result      string    // empty if missing
	excusable   bool      // the result is missing, and no earlier write has failed
	failed      bool      // a request has failed
	failedWrite bool      // a write has failed
	holds       bool      // its transaction has written or locked
	wrote       bool      // its transaction has written
	quietSince  time.Time // the end of its latest query or write
}

// An answer is what a program has got for a step.
type answer struct {
	values     []string
	err        error
	comparable bool // a direct connection must return the same values
	stale      bool // the step has used a missing result after a pause
}

// A desk is an ordinary program. It never reconnects.
type desk struct {
	profile
	office *office
	random *rand.Rand
	client *tdstest.Client

	jobs         []*job
	number       string // its first @@SPID
	beforeStep   func(*job)
	disconnected bool
	standing     standing
	trace        []string
	violations   map[property]string // the first of each; the desk stops working at any
}

func (o *office) addDesk(p profile) *desk {
	d := &desk{
		profile: p, office: o, random: rand.New(rand.NewPCG(o.seed, uint64(p.id))),
		client: o.logIn(o.address, p.login()), violations: map[property]string{},
	}
	o.desks = append(o.desks, d)
	if p.xactAbort {
		_, _ = d.send(&job{}, step{kind: set}, batch(set, xactAbort.text))
	}
	_ = d.control(&job{}, p.driver.off)
	return d
}

func (d *desk) works() bool { return !d.disconnected && len(d.violations) == 0 }

func (d *desk) note(format string, args ...any) {
	d.trace = append(d.trace, fmt.Sprintf("%8.3f ", time.Since(d.office.started).Seconds())+fmt.Sprintf(format, args...))
}

// rest is the time between two jobs.
func (d *desk) rest() {
	switch {
	case d.pool != "":
		d.office.wait(between(d.random, 300*time.Millisecond, time.Second))
	case d.polls:
		for range 4 {
			d.office.wait(800 * time.Millisecond)
			d.run(plainRead)
		}
	default:
		d.office.wait(between(d.random, 3*time.Second, 5*time.Second))
	}
}

// run does a task. A task that only reads leaves the transaction as it is, unless XACT_ABORT may end that.
func (d *desk) run(t task) {
	if !d.works() {
		return
	}
	j := &job{task: t, id: len(d.jobs), began: time.Now(), outcome: abandoned}
	d.jobs = append(d.jobs, j)
	d.note("-- %s", t.name)
	transacts := !t.onlyReads() || d.xactAbort
	if transacts {
		_ = d.control(j, d.driver.begin)
	}
	for _, s := range t.steps {
		if j.failed && d.reaction != ignores || d.disconnected {
			break
		}
		if d.beforeStep != nil {
			d.beforeStep(j)
		}
		j.answers = append(j.answers, d.take(j, s))
	}
	if transacts {
		d.finish(j)
	}
}

func (d *desk) finish(j *job) {
	if j.failed && d.reaction != ignores {
		_ = d.control(j, d.driver.rollback)
		return
	}
	switch err := d.control(j, d.driver.commit); {
	case err == nil:
		j.outcome = committed
	case errorNumber(err) != incompleteTransaction:
		j.outcome = inDoubt
	}
}

// control sends a request with which the driver controls transactions, if autocommit is off.
func (d *desk) control(j *job, q request) error {
	if d.mode == automatic {
		return nil
	}
	_, err := d.perform(j, step{kind: q.kind}, q)
	j.failed = j.failed || err != nil
	return err
}

// take runs a step.
func (d *desk) take(j *job, s step) answer {
	switch {
	case s.kind == think:
		if !j.wrote { // the emulator has one writer at a time
			d.office.wait(3 * time.Second)
		}
		return answer{}
	case s.kind == commit:
		return answer{err: cmp.Or(d.control(j, d.driver.commit), d.control(j, d.driver.begin))}
	case s.guarded && j.result == "":
		return answer{}
	}
	a := answer{stale: j.excusable && time.Since(j.quietSince) >= pauseLength}
	q := d.requestFor(j, s)
	a.values, a.err = d.perform(j, s, q)
	if a.err != nil && d.reaction == retries {
		a.values, a.err = d.perform(j, s, q)
	}
	a.comparable = a.err == nil && s.result == sameValue && !j.failedWrite
	j.record(s, a, d.mode)
	return a
}

// record adds the answer to a step.
func (j *job) record(s step, a answer, m commitMode) {
	if s.result != noResult {
		j.result, j.excusable = strings.Join(a.values, ","), a.err != nil && !j.failedWrite
	}
	j.quietSince = time.Now()
	j.failed = j.failed || a.err != nil
	j.failedWrite = j.failedWrite || a.err != nil && s.kind == write
	if a.err == nil && m == manual {
		j.holds = j.holds || s.kind != read
		j.wrote = j.wrote || s.kind == write
	}
}

func (d *desk) rowKey(j *job, step int) string { return fmt.Sprintf("%d, %d, %d", d.id, j.id, step) }

func (d *desk) requestFor(j *job, s step) request {
	quote := strings.NewReplacer("'", "''").Replace
	text := strings.NewReplacer(
		"{row}", d.rowKey(j, len(j.answers)), "{own}", fmt.Sprintf("%d_%d", d.id, j.id),
		"{result}", quote(cmp.Or(j.result, "0")), "{host}", quote(d.host()),
	).Replace(s.text)
	if d.prepares && strings.HasPrefix(text, "INSERT") {
		return call(s.kind, text)
	}
	return batch(s.kind, text)
}

// perform does what the driver does for a call of the program.
func (d *desk) perform(j *job, s step, q request) (values []string, err error) {
	err = d.driver.perform(q, d.client.Transaction != 0, d.mode == automatic, func(next request) (err error) {
		sent := s
		if next.kind != s.kind {
			sent = step{kind: next.kind}
		}
		values, err = d.send(j, sent, next)
		return err
	})
	return values, err
}

// send runs a request, and judges its response.
func (d *desk) send(j *job, s step, q request) (values []string, err error) {
	switch {
	case q.send == nil:
		return nil, nil
	case d.disconnected:
		return nil, net.ErrClosed
	}
	d.office.wait(between(d.random, 0, 10*time.Millisecond))
	d.note("%s", q.text)
	sent := time.Now()
	r, err := exchangeWithin(d.office.timeoutFor(d.timeout), d.client, q)
	if err == nil && s.result != noResult {
		if values, err = tds.Texts(r.Message.Payload, d.driver.version, false); errors.Is(err, tds.ErrNotScalar) {
			values, err = []string{"unreadable"}, nil // NULL, a date or a decimal number
		}
		d.note("    %q", values)
	}
	if err != nil {
		d.note("    %v", err)
	}
	d.disconnected = endsConnection(err)
	d.judge(j, s, sent, values, err)
	return values, err
}
