package inspect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
)

var errOtherServer = errors.New("the query reached a server that has not passed the self-test")

// outcome is what a round has learned.
type outcome struct {
	asked   []*Question // the questions that were pending before the query was sent
	report  report
	slowest time.Duration
	sharers int
	err     error

	connected bool // the round got a connection
}

// runRound runs the query once, and delivers its answers.
func (in *Inspector) runRound() {
	var o outcome
	in.connection.acquire()
	o.err = in.checkPreconditions()
	if o.err == nil {
		o.err = in.inspect(&o)
	}
	if o.err != nil {
		in.distrustServer(o.err)
	}
	in.connection.release()
	if in.options.Sharers != nil {
		o.sharers = in.options.Sharers()
	}
	answered, changed := in.endRound(o)
	for q := range answered {
		if q.wake != nil {
			q.wake()
		}
	}
	if changed && in.options.OnStatus != nil {
		in.options.OnStatus(in.Status())
	}
}

// inspect does the I/O of a round.
func (in *Inspector) inspect(o *outcome) error {
	ctx, cancel := context.WithTimeout(in.ctx, queryTimeout)
	defer cancel()
	conn, err := in.options.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	o.connected = true
	query := QueryFunc(func(q storedcode.Query) ([]string, error) {
		defer func(began time.Time) { o.slowest = max(o.slowest, time.Since(began)) }(time.Now())
		return in.send(conn, q)
	})
	if in.testedServer == "" {
		if in.testedServer, err = query.selfTest(); err != nil {
			return err
		}
		in.lastTestedServer = in.testedServer
	}
	// A question that arrives from here on must wait for the next round: this query may read its
	// session's state before the session's last request has ended.
	o.asked = in.pendingQuestions()
	if len(o.asked) == 0 {
		return nil
	}
	if o.report, err = query.readReport(); err != nil {
		return err
	}
	if o.report.server != in.testedServer {
		return errOtherServer
	}
	o.report.lockedTables, _ = query.readLockedTables(o.report.sessionsToList(o.asked)) // a failure must not delay other answers
	return nil
}

// send runs one query, and discards a result that is late.
func (in *Inspector) send(conn storedcode.Conn, q storedcode.Query) ([]string, error) {
	in.queries.Add(1)
	if in.options.OnQuery != nil {
		in.options.OnQuery(q.Kind)
	}
	ctx, cancel := context.WithTimeout(in.ctx, queryTimeout)
	defer cancel()
	rows, err := conn.Query(ctx, q)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("the inspection query did not finish within %v: %w", queryTimeout, ctx.Err())
	}
	return rows, err
}

func (in *Inspector) pendingQuestions() []*Question {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Collect(maps.Keys(in.pending))
}

// endRound ends a round and schedules the next. It returns the new answers, and whether the Reason has changed.
func (in *Inspector) endRound(o outcome) (answered map[*Question]State, changed bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	now := time.Now()
	in.problem = nil
	switch {
	case errors.Is(o.err, errOneSlot): // Status tests the pool size itself
	case o.err != nil:
		in.problem = o.err
	default:
		in.pace.forgetFailures()
		if o.slowest > minPause {
			in.problem = fmt.Errorf("%w (%v)", errSlow, o.slowest.Round(time.Millisecond))
		}
		answered = in.answerQuestions(o, now)
		in.recent.record(answered, o.slowest, now)
	}
	in.startPauses(o, now)
	in.running = false
	in.selfTestWanted = false
	in.schedule()

	reason, _ := in.reasonFor(errors.Join(o.err, in.problem))
	changed = reason != in.reportedReason && in.Enabled()
	if changed {
		in.reportedReason = reason
	}
	return answered, changed
}

// startPauses sets the earliest times of the next round. mu is held.
func (in *Inspector) startPauses(o outcome, now time.Time) {
	queried := len(o.asked) > 0 || o.slowest > 0
	if queried {
		in.pace.startRoutinePause(now, o.slowest, o.sharers)
	}
	switch {
	case !o.connected:
		in.pace.startConnectPause(now)
	case o.err != nil:
		in.pace.startFailurePause(now, o.slowest)
	case queried:
		in.pace.startUrgentPause(now, o.slowest)
	}
}

// answerQuestions applies a valid report to the questions that are still pending. mu is held.
func (in *Inspector) answerQuestions(o outcome, now time.Time) map[*Question]State {
	answered := map[*Question]State{}
	for _, q := range o.asked {
		if _, pending := in.pending[q]; !pending || !in.Enabled() {
			continue
		}
		q.answer = o.report.answer(q)
		switch q.answer.State {
		case Pending:
			q.misses++
			q.retryAt = now.Add(backoff(q.misses))
			continue
		case Empty:
			in.emptyCount++
			in.pace.bottleneck.record(now, o.slowest, in.pace.othersWait)
		case NotEmpty:
			in.notEmptyCount++
		}
		delete(in.pending, q)
		answered[q] = q.answer.State
	}
	return answered
}
