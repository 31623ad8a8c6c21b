package storedcode

import (
	"context"
	"errors"
	"time"
)

// Login opens connections for catalog queries. Each connection counts towards the bucket's
// limit, and has no client's state when its first query runs.
type Login interface {
	// User returns the login's name.
	User() string
	// Connect returns a connection. A client's login ignores the database argument. The bucket's login
	// logs in to that database, or to its default database if the argument is "". If the server refuses
	// the bucket's login, the error wraps ErrCredentials, ErrDatabase or ErrLoginFailed. Connect calls Starved
	// if the pool reports that no connection may become free.
	Connect(ctx context.Context, database string) (Conn, error)
}

// Conn is a connection of a Login.
type Conn interface {
	// Query wraps a query with Batch and runs it. The query must select one text column. If the
	// server refuses it, the error wraps a *tds.ServerError, ErrNoResult or ErrTooLong.
	Query(ctx context.Context, query Query) (rows []string, err error)
	// Serves reports whether this connection is still usable, and can take the place of a new one
	// from l.Connect for the database.
	Serves(l Login, database string) bool
	Release()
}

const (
	// queryTimeout limits a lookup, a check or the wait for a connection. No query waits long for
	// a lock, so this is for servers that hang.
	queryTimeout = 5 * time.Second
	// retryTimeout limits the queries of a task that has timed out before, since its server may only be
	// slow.
	retryTimeout = 20 * time.Second
	// searchTimeout limits a search of all definitions.
	searchTimeout = 5 * time.Minute
	// maxLease is how long a busy worker reuses one connection. The worker then releases the
	// connection, which gives the bucket a chance to retire it.
	maxLease = time.Second
)

func (t *task) timeout() time.Duration {
	switch {
	case t.slow:
		return searchTimeout
	case t.hung:
		return retryTimeout
	}
	return queryTimeout
}

// queryFunc runs a query of this package.
type queryFunc func(Query) (rows []string, err error)

// worker runs tasks until none is left. It keeps its connection between tasks where it can.
type worker struct {
	lib        *Library
	conn       Conn
	leasedAt   time.Time
	awaited    bool          // a client request needs the current task's result
	timeout    time.Duration // query timeout of the current task
	followUp   func()        // submits a task that follows the current one, under the lock; may be nil
	problem    *Problem      // the current task's latest failure
	borrowed   bool          // a query of the current task ran on a pinned client's connection
	queryTime  time.Duration // total query time of all tasks
	queryCount int           // total number of queries of all tasks
}

func (w *worker) run(ctx context.Context) {
	defer w.release()
	l := w.lib
	unlock := l.lock()
	for {
		workers, size := l.workerLimit()
		t, slow := l.scheduler.next(workers, size)
		if t == nil {
			unlock()
			return
		}
		w.awaited = t.priority != routine
		w.timeout = t.timeout()
		w.problem = nil
		w.borrowed = false
		unlock()
		err := w.guard(func() error { return t.job(ctx, w) })
		l.holders.recountUnread()
		unlock = l.lock()
		// After the last task, release the connection before waking the task's clients, so that
		// they can use it.
		if w.followUp == nil && !t.resubmitted && l.scheduler.runnable(workers) == 0 {
			unlock()
			w.release()
			unlock = l.lock()
		}
		l.finish(t, slow, err)
		if w.followUp != nil {
			w.followUp()
			w.followUp = nil
		}
	}
}

// queryFuncFor returns a function that runs queries under r's login. It gets a connection when it needs one, and
// reports failed queries as problems of the given database.
func (w *worker) queryFuncFor(ctx context.Context, r reader, database string) queryFunc {
	return func(query Query) ([]string, error) {
		rows, err := w.runQuery(ctx, r, database, query)
		for errors.Is(err, ErrNotReset) { // this ends, because each attempt discards a connection that a client has used
			rows, err = w.runQuery(ctx, r, database, query)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrLoginGone) && !errors.Is(err, errStarved) {
			w.fail(r, database, err)
		}
		return rows, err
	}
}

func (w *worker) runQuery(ctx context.Context, r reader, database string, query Query) ([]string, error) {
	if w.conn != nil && (!w.conn.Serves(r.login, r.database) || time.Since(w.leasedAt) > maxLease) {
		w.release()
	}
	if w.conn == nil {
		pending := &SessionQuery{Query: query, Timeout: w.timeout, view: r.view, database: database, noFallback: w.borrowed}
		switch taken, err := w.connectOrBorrow(ctx, r, pending); {
		case taken:
			w.queryCount++
			w.borrowed = w.borrowed || !errors.Is(pending.err, errStarved)
			return pending.rows, pending.err
		case err != nil:
			return nil, connectError{err}
		}
	}
	w.queryCount++
	if w.lib.Queried != nil {
		w.lib.Queried(w.awaited)
	}
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	begun := time.Now()
	defer func() { w.queryTime += time.Since(begun) }()
	return w.conn.Query(ctx, query)
}

// connectOrBorrow waits for a connection, and stores it in w.conn. If the pool has none, it offers the
// query in pending to clients with an unread-code pin, which can run it on their own connections. If a
// client takes it, connectOrBorrow waits until the result is in pending.
func (w *worker) connectOrBorrow(ctx context.Context, r reader, pending *SessionQuery) (taken bool, err error) {
	h := &w.lib.holders
	ctx, pending.cancelWait = context.WithTimeout(context.WithValue(ctx, starvedKey{}, func() { h.offer(pending) }), queryTimeout)
	pending.done = make(chan struct{})
	h.post(pending)
	defer h.withdraw(pending) // in case of a panic
	if r.bucket != nil {
		w.conn, err = r.bucket.connect(ctx, r.database)
	} else {
		w.conn, err = r.login.Connect(ctx, "")
	}
	w.leasedAt = time.Now()
	// A pinned client's session works even if its password no longer does.
	if err != nil && r.bucket == nil && ctx.Err() == nil && h.offer(pending) {
		select {
		case <-ctx.Done():
		case <-time.After(refusedOfferTimeout):
		}
	}
	if taken = !h.withdraw(pending); taken {
		<-pending.done
	}
	return taken, err
}

// fail reports a failure of the current task.
func (w *worker) fail(r reader, database string, err error) {
	p := Problem{Database: database, User: r.login.User(), Err: err, At: time.Now(), ByBucket: r.bucket != nil}
	logsInNext := p.ByBucket && r.database == "" && (isLoginRefused(err) || isDatabaseUnavailable(err))
	p.Expected = logsInNext || hasNumber(err, errorOtherDatabase)
	if !p.Expected {
		w.problem = &p
	}
	if w.lib.Failed != nil {
		w.lib.Failed(p)
	}
}

func (w *worker) release() {
	if w.conn != nil {
		w.conn.Release()
		w.conn = nil
	}
}
