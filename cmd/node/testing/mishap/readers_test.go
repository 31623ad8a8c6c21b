package mishap

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	// longStall lets two requests time out, one after the other.
	longStall = 2*commandTimeout + 2*time.Second
	// userPause is the time from the end of the stall to a user's next action.
	userPause = 3 * time.Second
)

// The statements of readers. A program's number replaces "?".
const (
	browseRecords = "SELECT id, version FROM records ORDER BY id"
	readRecord    = "SELECT version FROM records WHERE id = ?"
	lockRecord    = "SELECT version FROM records WITH (UPDLOCK, ROWLOCK) WHERE id = ?"
	updateRecord  = "UPDATE records SET version = version + 1 WHERE id = ?"
	insertNote    = "INSERT notes VALUES (?)"
	commitNow     = "the driver's commit"
)

// readings are what programs send during a stall.
var readings = [][]string{
	{browseRecords},
	{lockRecord},
	{lockRecord, lockRecord},
	{browseRecords, lockRecord},
	{browseRecords, commitNow, readRecord},
}

// savings are what they send afterwards. Each stores one change.
var savings = [][]string{
	{readRecord, updateRecord},
	{lockRecord, updateRecord},
	{insertNote},
	{commitNow, updateRecord},
	{updateRecord},
}

var autocommitDrivers = []driver{{name: "autocommit in TDS 7.1", version: tds.V71}, {name: "autocommit in TDS 7.4", version: tds.V74}}

// A stall of a minute disconnects no program that only reads during it, and each of them can save something afterwards.
func TestReadersSurviveALongStall(t *testing.T) {
	for _, m := range []mishap{stall, pause} {
		for _, ignoresErrors := range []bool{false, true} {
			// The node refuses a read before its command timeout, or the other way round.
			for _, queueTimeout := range []time.Duration{commandTimeout - 10*time.Second, 3 * time.Minute} {
				t.Run(fmt.Sprintf("%s/ignores_errors=%t/queue_timeout=%v", m.name, ignoresErrors, queueTimeout), nodetest.Virtual(func(t *testing.T) {
					s := &site{t: t, mishap: m, length: longStall, started: time.Now(), begun: make(chan struct{}), ended: make(chan struct{})}
					s.startServer([]string{"CREATE TABLE records (id int PRIMARY KEY, version int)", "CREATE TABLE notes (id int)"})
					c := nodeConfig(s.relay.listener.Addr().(*net.TCPAddr), 8)
					c.Buckets[0].IgnoresErrors = ignoresErrors
					c.Pool.InspectTransactions = ignoresErrors // as in the desktop preset
					c.Proxy.QueueTimeout = queueTimeout
					s.node = nodetest.Start(t, c)
					runReaders(s)
				}))
			}
		}
	}
}

func runReaders(s *site) {
	readers := s.addReaders()
	s.fillPool()() // no program finds a connection as it left it
	var running sync.WaitGroup
	for _, r := range readers {
		running.Go(r.readInStall)
	}
	s.suffer()
	running.Wait()
	s.wait(userPause)
	for _, r := range readers {
		r.save()
	}
	changes := s.direct("SELECT CAST(id AS nvarchar(12)) FROM records WHERE version = 1 UNION ALL SELECT CAST(id AS nvarchar(12)) FROM notes")
	failures := 0
	for _, r := range readers {
		if r.err == nil && !slices.Contains(changes, r.id) {
			r.err = errors.New("its change is not stored")
		}
		if r.err != nil {
			if failures++; failures <= 5 || *verbose {
				s.t.Errorf("a program with %s and XACT_ABORT %t: %v\n%s", r.driver.name, r.xactAbort, r.err, strings.Join(r.trace, "\n"))
			}
		}
	}
	if failures > 0 || len(changes) != len(readers) {
		s.t.Errorf("%d of %d programs have failed, and %d changes are stored", failures, len(readers), len(changes))
	}
}

// A reader is a program that only reads during a stall, and ignores the errors of those reads.
type reader struct {
	site            *site
	id              string
	driver          driver
	xactAbort       bool
	reading, saving []string

	client       *tdstest.Client
	began        bool // the program has sent its own BEGIN, and the transaction has not ended
	disconnected bool
	trace        []string
	err          error // the first failure of the test
}

// addReaders starts a program for each combination of habits, and leaves it idle after a read.
func (s *site) addReaders() (all []*reader) {
	var rows []string
	for _, d := range slices.Concat(autocommitDrivers, drivers) {
		for _, xactAbort := range []bool{false, true} {
			for _, reading := range readings {
				for _, saving := range savings {
					id := fmt.Sprint(len(all))
					all = append(all, &reader{site: s, id: id, driver: d, xactAbort: xactAbort, reading: reading, saving: saving})
					rows = append(rows, "("+id+", 0)")
				}
			}
		}
	}
	s.direct("INSERT records VALUES " + strings.Join(rows, ", "))
	for _, r := range all {
		r.client = s.connect(s.node.TDS(), r.driver.version)
		if r.xactAbort {
			s.must(r.send(batch(set, "SET XACT_ABORT ON")))
		}
		s.must(r.send(r.driver.off))
		s.must(r.perform("SELECT id FROM records WHERE id = ?"))
	}
	return all
}

func (r *reader) readInStall() {
	<-r.site.begun
	for i, text := range r.reading {
		switch err := r.perform(text); {
		case endsConnection(err):
			r.err = fmt.Errorf("it is disconnected: %w", err)
			return
		case err == nil && i == 0:
			r.err = errors.New("the stall has not affected its read")
			return
		}
	}
}

// save stores the program's change. Only an update that directly follows the stall may depend on a skipped read. If the
// node refuses it, the program stays connected, and its user's second attempt succeeds.
func (r *reader) save() {
	if r.err != nil {
		return
	}
	sendsCommit := r.driver.begin.send == nil || r.inTransaction()
	mayDepend := r.driver.commit.send != nil && (r.saving[0] == updateRecord || r.saving[0] == commitNow && !sendsCommit)
	r.err = r.trySaving()
	if mayDepend && errorNumber(r.err) == incompleteTransaction && !r.disconnected {
		r.err = r.trySaving()
	}
}

// trySaving ignores errors, like the program, and returns them.
func (r *reader) trySaving() (err error) {
	for _, text := range r.saving {
		err = errors.Join(err, r.perform(text))
	}
	return errors.Join(err, r.perform(commitNow))
}

func (r *reader) inTransaction() bool {
	return r.client.Transaction != 0 || !r.driver.managed && r.began
}

// perform runs a statement or the commit, with the requests that the driver or the program adds to keep autocommit off.
func (r *reader) perform(text string) error {
	d, open := r.driver, r.inTransaction()
	if text == commitNow {
		if d.begin.send != nil && !open {
			return nil
		}
		r.began = false
		return r.send(d.commit)
	}
	if !open {
		if err := r.send(d.begin); err != nil {
			return err
		}
		r.began = true
	}
	err := r.send(statement(read, strings.ReplaceAll(text, "?", r.id)))
	if errors.Is(err, errTimeout) && r.xactAbort {
		r.began = false
	}
	return err
}

func (r *reader) send(q request) error {
	if q.send == nil {
		return nil
	}
	_, err := exchange(r.client, q)
	r.disconnected = r.disconnected || endsConnection(err)
	r.trace = append(r.trace, fmt.Sprintf("%8.3f %s: %v", time.Since(r.site.started).Seconds(), q.text, err))
	return err
}
