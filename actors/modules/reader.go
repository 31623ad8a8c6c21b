package modules

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

// Connector opens connections with the bucket's own login.
type Connector interface {
	// Connect returns a connection that counts towards the bucket's limit. An empty
	// database is the login's default. If the server rejects the login, the error wraps
	// ErrCredentials or ErrDatabase.
	Connect(ctx context.Context, database string) (Conn, error)
	// Hold is never called: a connection is released when there is no work.
	Hold(idle, age time.Duration) bool
}

// Conn is a connection of a Connector. Its Ask method must return when the context passed to Connect ends.
type Conn interface {
	Ask(sql string) (rows []string, told bool, err error)
	Release()
}

// Errors that say why a server rejected a login.
var (
	ErrCredentials = storedcode.ErrCredentials
	ErrDatabase    = storedcode.ErrDatabase
)

// Reader reads definitions with the bucket's own login, on one connection at a time.
type Reader struct {
	connector Connector
	user      string
	failed    func(database string, err error)
	reported  sync.Map // databases for which the failed callback has been called
	ctx       context.Context
	cancel    context.CancelFunc
	open      chan struct{} // a semaphore that is taken while a connection is open
}

// NewReader returns a Reader that logs in as user. The first time that the server rejects the
// login, the Reader calls failed("", err). It also calls failed(database, err) once for each
// database that it cannot read.
func NewReader(c Connector, user string, failed func(database string, err error)) *Reader {
	r := &Reader{connector: c, user: user, failed: failed, open: make(chan struct{}, 1)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close ends all work and returns when the connection has been released. r may be nil.
func (r *Reader) Close() {
	if r != nil {
		r.cancel()
		r.open <- struct{}{}
		<-r.open
	}
}

func (r *Reader) report(database string, err error) {
	if _, again := r.reported.LoadOrStore(database, true); !again && r.failed != nil {
		r.failed(database, err)
	}
}

// readerLogin adapts a Reader to storedcode.Login.
type readerLogin Reader

func (r *readerLogin) User() string { return r.user }

func (r *readerLogin) Connect(ctx context.Context, database string) (storedcode.Conn, error) {
	select {
	case r.open <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var conn Conn
	err := r.ctx.Err()
	if err == nil {
		conn, err = r.connector.Connect(r.ctx, database)
	}
	if err != nil {
		<-r.open
		return nil, err
	}
	return &askConn{ask: conn.Ask, login: r, database: database, release: func() {
		conn.Release()
		<-r.open
	}}, nil
}

// askConn adapts an Ask to storedcode.Conn.
type askConn struct {
	ask      Ask
	release  func()
	login    storedcode.Login
	database string
	broken   bool
}

func (c *askConn) Query(_ context.Context, query storedcode.Query) ([]string, error) {
	rows, told, err := c.ask(query.SQL())
	c.broken = err != nil
	if err == nil && !told {
		return nil, storedcode.ErrNoResult
	}
	return rows, err
}

func (c *askConn) Serves(l storedcode.Login, database string) bool {
	return !c.broken && l == c.login && database == c.database
}

func (c *askConn) Release() { c.release() }
