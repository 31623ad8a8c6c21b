package txpool

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/tds"
)

// This file performs the step idlepolicy.SaveTables. The client's tables are never changed, so after any failure it
// simply stays pinned.

// selfCheckTimeout limits a self-check on an idle client's backend.
const selfCheckTimeout = 30 * time.Second

// The reasons for a failed save that package savedtables does not know.
const (
	nodeMemory savedtables.Reason = "node_memory"
	otherState savedtables.Reason = "other_state"
)

// reasonsInTables are the failures that last until the tables change.
var reasonsInTables = []savedtables.Reason{savedtables.TooManyTables, savedtables.TooLarge, savedtables.Unsupported, savedtables.Mismatch}

var errCheckRunning = errors.New("session: another client runs the self-check")

// startSave reviews the client again, on a goroutine of its own. A review may run on the goroutine that reads the
// client, which must stay free to interrupt the save.
func (c *Client) startSave() {
	t := c.state.Tables()
	if t.Saving {
		return
	}
	t.Saving = true
	c.conn.Go(func() {
		c.owner.acquire()
		defer c.owner.release()
		defer c.recoverTask()
		t.Saving = false
		(&review{c: c, cause: idlepolicy.Timer, maySave: true}).runAndSchedule()
	})
}

// tableSave is one attempt to save a client's tables.
type tableSave struct {
	c       *Client
	tables  *clientstate.Tables
	ctx     context.Context // ends when a request arrives, or memory runs out
	link    *saveLink
	memory  saveMemory
	queried bool // the attempt has reached the server
	// advanced means that the attempt has passed steps of the self-check, so an interruption has not made it useless.
	advanced bool
}

// saveTables saves the client's tables, and releases its backend. An error means that the backend is unusable.
func (c *Client) saveTables() error {
	switch err := c.checkFallbacks(); {
	case err != nil:
		c.state.Tables().History.Failed(c.conn.Age(), false)
		return err
	case !c.state.PinnedBy(statement.TempTable): // a rollback has removed them
		c.publishTables()
		return nil
	}
	if c.lease.InDemand() {
		c.login.Policy.Server.TablePressure.Note(time.Now())
	}
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	c.owner.interruptWith(func() { stop(nil) })
	s := tableSave{c: c, tables: c.state.Tables(), ctx: ctx, link: c.newSaveLink()}
	s.memory = saveMemory{Reservation: c.login.Policy.TableMemory.Reserve(), stop: stop}
	defer s.memory.Free()
	saved, err := s.copyTables()
	if err == nil {
		s.releaseBackend(saved)
		return nil
	}
	switch failure := s.failureOf(err); {
	case errors.Is(err, errCheckRunning):
		s.postpone(clientstate.AwaitsSelfCheck)
		return nil
	case errors.Is(err, errAwaitsMemory):
		s.postpone(clientstate.AwaitsMemory)
		return nil
	case failure != nil && errors.Is(context.Cause(ctx), errAwaitsMemory):
		s.postpone(clientstate.AwaitsMemory)
		err = c.revertIdleSession()
	case failure != nil:
		s.recordFailure(failure)
		err = c.revertIdleSession() // after a server error, the next request tries again
	}
	if !query.Answered(err) {
		c.lease.Conn.Abort() // rows may be unread
		return err
	}
	return nil
}

// copyTables returns a proved copy, which s.memory accounts for.
func (s *tableSave) copyTables() (*savedtables.Copy, error) {
	c, subject, checks := s.c, s.c.checkSubject(), &s.c.login.Policy.Server.TableChecks
	if !c.login.Policy.TableMemory.HasRoom() || c.conn.Host().Sends.Spent() {
		return nil, errNoTableMemory
	}
	if s.memory.Work(s.tables.WorkingMemory) == tablestore.Later { // after NoRoom, the tables are measured again
		return nil, errAwaitsMemory
	}
	standing, verdict := checks.Begin(subject, time.Now())
	switch standing {
	case tablestore.Running:
		return nil, errCheckRunning
	case tablestore.Failed:
		return nil, verdict.Failure
	case tablestore.Due:
		defer checks.Abandon(subject)
	case tablestore.Passed:
	}
	if err := s.prepareSession(); err != nil {
		return nil, err
	}
	if standing == tablestore.Due {
		ctx, cancel := context.WithTimeout(s.ctx, selfCheckTimeout)
		defer cancel()
		before := checks.Progress(subject)
		var err error
		verdict.Disabled, err = c.runSelfCheck(ctx, s.link, subject)
		s.advanced = err == nil || checks.Progress(subject) != before
		if err != nil {
			return nil, err
		}
	}
	if s.tables.ProvedFor != subject {
		s.tables.Proof, s.tables.ProvedFor = savedtables.Proof{}, subject
	}
	names, _ := c.state.TableNames()
	s.link.memory = &s.memory
	timeout := s.tables.History.Timeout(savedtables.MaxDuration)
	saved, err := c.tableConn(s.link).Save(s.ctx, savedtables.Options{
		Names: names, Listed: s.tables.Listed, Kept: c.state.OwnTables().Copy(),
		Proved: s.tables.Proof, Timeout: timeout, Disabled: verdict.Disabled, Reserve: s.memory.expect,
	})
	s.tables.WorkingMemory, s.tables.Listed = s.memory.wanted, err == nil && s.tables.Listed // trial tables may remain
	if err == nil && !s.memory.Resize(clientstate.SavedBytes(saved)) {
		return nil, errNoTableMemory
	}
	return saved, err
}

// prepareSession makes sure that only the tables pin the client, and borrows its session. These queries are short and are
// never canceled, because they read values that they also overwrite.
func (s *tableSave) prepareSession() error {
	c := s.c
	if s.ctx.Err() != nil {
		return &savedtables.Failure{Reason: savedtables.Interrupted}
	}
	s.queried = true
	link := c.untimedLink()
	defer link.close()
	if err := c.revertSession(&link.prober); err != nil {
		return err
	}
	switch obstacle, err := c.state.SettleBesideTables(&link.prober, c.conn.Now()); {
	case err != nil:
		return err
	case obstacle != "":
		_, detail, _ := strings.Cut(string(obstacle), ": ")
		return &savedtables.Failure{Reason: otherState, Detail: detail}
	}
	return c.borrowSession(&link.prober)
}

// failureOf returns err as a Failure, or nil if the attempt has not failed or the backend is unusable.
func (s *tableSave) failureOf(err error) *savedtables.Failure {
	failure, usable := errors.AsType[*savedtables.Failure](err)
	switch {
	case errors.Is(err, errNoTableMemory), usable && errors.Is(context.Cause(s.ctx), errNoTableMemory):
		return &savedtables.Failure{Reason: nodeMemory, Detail: "pool.saved_table_memory is used up, or the node is near its memory limit"}
	case usable:
		return failure
	case query.Answered(err):
		return queryFailure(err)
	}
	return nil
}

// queryFailure describes a failed query in a borrowed session, without the server's text.
func queryFailure(err error) *savedtables.Failure {
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return &savedtables.Failure{Reason: savedtables.ServerError, Number: e.Number, Class: e.Class}
	}
	return &savedtables.Failure{Reason: savedtables.Unreadable, Detail: "the session's options or identity values"}
}

// postpone makes the client try again soon, without counting a failure.
func (s *tableSave) postpone(why clientstate.TableObstacle) {
	s.tables.Delay = why
	s.tables.History.Postponed(s.c.conn.Age())
}

func (s *tableSave) recordFailure(f *savedtables.Failure) {
	history, age := &s.tables.History, s.c.conn.Age()
	if s.queried || s.tables.Failure != f.Error() {
		s.c.conn.Bucket().Metrics.SavedTables.Failed(string(f.Reason))
	}
	switch {
	case f.Reason == savedtables.Interrupted:
		s.tables.Delay = clientstate.Interrupted
		if !s.advanced {
			history.Interrupted()
		}
		return
	case f.Reason == savedtables.TooSlow:
		history.TimedOut(age)
	case s.queried:
		history.Failed(age, slices.Contains(reasonsInTables, f.Reason))
	default:
		history.Refused(age)
	}
	s.tables.Failure = f.Error()
	if s.queried {
		s.tables.Proof = savedtables.Proof{} // the next attempt assumes nothing about the tables
	}
}

// releaseBackend makes the copy the client's tables. The backend keeps the originals in case the client gets it back,
// unless another client is about to reset it.
func (s *tableSave) releaseBackend(saved *savedtables.Copy) {
	c := s.c
	c.state.OwnTables().Saved(&clientstate.SavedTables{Copy: saved, Memory: s.memory.Reservation})
	s.memory.Reservation = tablestore.Reservation{}
	c.conn.Bucket().Metrics.SavedTables.Saves.Add(1)
	c.publishTables() // before the pins end, so that a drain or an upgrade never sees a client without state
	var err error
	if c.lease.InDemand() {
		c.session().RequireReset()
	} else {
		err = c.revertIdleSession()
	}
	fate := c.stepKind(txstate.EvUnpinned)
	if !fate.Release {
		fate = c.stepKind(txstate.EvHoldOver)
	}
	if !query.Answered(err) {
		c.lease.Conn.Abort()
		fate.How = bucket.Broken
	}
	if fate.Release {
		c.traceRelease(idlepolicy.TablesSaved)
		c.saveAndRelease(fate.How)
	}
}
