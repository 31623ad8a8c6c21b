package bucket

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

type counter struct{ n atomic.Int64 }

func (c *counter) Inc()           { c.n.Add(1) }
func (c *counter) Update(float64) { c.n.Add(1) }

// server is a fake SQL Server. It counts open connections and records any excess over the limit.
type server struct {
	login, cleaning, closing time.Duration
	lingering                time.Duration // how long the server keeps a connection after the node has closed it
	refuse                   atomic.Pointer[error]
	open, most, logins       atomic.Int64
}

// serverSocket is one connection to a server.
type serverSocket struct {
	net.Conn
	server *server
	once   sync.Once
	gone   chan struct{} // closed when the socket is closed
}

func (s *serverSocket) Close() error {
	s.once.Do(func() {
		end := func() {
			s.server.open.Add(-1)
			close(s.gone)
		}
		if s.server.lingering == 0 {
			end()
			return
		}
		time.AfterFunc(s.server.lingering, end)
	})
	return nil
}

func (s *server) dial(ctx context.Context, _ *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
	n := s.open.Add(1)
	for m := s.most.Load(); n > m && !s.most.CompareAndSwap(m, n); m = s.most.Load() {
	}
	s.logins.Add(1)
	fail := func(err error) (*backend.Conn, error) {
		s.open.Add(-1)
		return nil, err
	}
	select {
	case <-time.After(s.login):
	case <-ctx.Done():
		return fail(ctx.Err())
	}
	if err := s.refuse.Load(); err != nil {
		return fail(*err)
	}
	if l.Password == "wrong" {
		return fail(errPassword)
	}
	return &backend.Conn{Net: &serverSocket{server: s, gone: make(chan struct{})}, Key: k}, nil
}

func (s *server) clean(ctx context.Context, c *backend.Conn) error {
	select {
	case <-c.Net.(*serverSocket).gone:
		return net.ErrClosed
	case <-time.After(s.cleaning):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *server) close(c *backend.Conn) {
	select {
	case <-time.After(s.closing):
	case <-c.Net.(*serverSocket).gone: // the connection was aborted
	}
	c.Close()
	<-c.Net.(*serverSocket).gone
}

// rig is a governor with a fake server and test sessions.
type rig struct {
	t   *testing.T
	sys *actor.System
	srv *server
	gov Ref
	// governor may be used only to read fields that never change.
	governor *governor
	metrics  *Metrics
	workers  sync.WaitGroup
}

func newRig(t *testing.T, set Settings, q QueueSettings, change ...func(*Config)) *rig {
	r := &rig{t: t, sys: actor.NewSystem(), srv: &server{login: 10 * time.Millisecond, cleaning: time.Millisecond, closing: time.Millisecond}}
	c := func() *counter { return &counter{} }
	r.metrics = &Metrics{
		Acquired: c(), AcquiredAfterWait: c(), Released: c(), QueueTimeout: c(), QueueFull: c(), Cancelled: c(),
		DialFailed: c(), CleanFailed: c(), QueueWait: c(), AcquireSeconds: c(), LoginSeconds: c(),
		Closed: func(reason string) Counter {
			if !slices.Contains(closeReasons, reason) {
				t.Errorf("%q is none of the reasons to close", reason)
			}
			return c()
		},
	}
	if set.MaxParallelLogins == 0 {
		set.MaxParallelLogins = 8
	}
	set.ReverifyAfter = time.Hour
	cfg := Config{
		ID: "bucket-001", Node: "n1", Settings: set, Queue: q, Target: &backend.Target{Address: "db:1433"}, Metrics: r.metrics,
		Log: slog.New(slog.NewTextHandler(io.Discard, nil)), dial: r.srv.dial, clean: r.srv.clean, close: r.srv.close,
	}
	for _, f := range change {
		f(&cfg)
	}
	r.governor, r.gov = spawn(r.sys, cfg, &r.workers, nil)
	return r
}

// end shuts everything down and checks that nothing is left open.
func (r *rig) end() {
	r.t.Helper()
	if err := r.sys.Shutdown(r.t.Context(), nil); err != nil {
		r.t.Fatal(err)
	}
	r.workers.Wait()
	if n := r.srv.open.Load(); n != 0 {
		r.t.Errorf("%d connections left open", n)
	}
}

type sessionMsg any

// session is a client session that a test controls.
type session struct{ grants chan Grant }

func (s *session) Receive(_ *actor.Context[sessionMsg], m sessionMsg) {
	switch m := m.(type) {
	case Grant:
		s.grants <- m
	case func():
		m()
	}
}

type sess struct {
	identity *credential.Holder

	rig    *rig
	ref    actor.Ref[sessionMsg]
	grants chan Grant
	lease  *Lease
	tenant Tenant
	user   Tenant
	// dedicated makes the session request only a slot.
	dedicated bool
	// trusted marks the session as already logged in.
	trusted bool
	// transaction makes the session use transaction pooling.
	transaction bool
	// background makes the session send background requests.
	background bool
	// unwatched means that the governor is not notified when the session stops.
	unwatched bool
	died      chan *Lease
	extension wait.Scope
	// ignoresErrors is the client's setting ignores_errors.
	ignoresErrors atomic.Bool
}

func (r *rig) session(mailbox int) *sess {
	s := &sess{rig: r, grants: make(chan Grant, 8), died: make(chan *Lease, 8)}
	s.ref = actor.Spawn(r.sys, "session", func() actor.Actor[sessionMsg] { return &session{s.grants} }, actor.With(actor.Mailbox(mailbox)))
	return s
}

func (s *sess) IgnoresErrors() bool { return s.ignoresErrors.Load() }

func (s *sess) ask(user, password string) { s.askIn("db", user, password) }

func (s *sess) askIn(database, user, password string) {
	s.rig.t.Helper()
	req := request(s.ref.ID(), user, database, password)
	req.cancelWatch, req.Dedicated, req.Trusted, req.Background = nil, s.dedicated, s.trusted, s.background
	req.Tenant, req.User, req.Key.Transaction = s.tenant, s.user, s.transaction
	req.Key.Holder = s.identity
	req.Extension = wait.Extension{Scope: s.extension, Since: time.Now(), Client: s}
	req.Login.Version = tds.V74 // so that a stored login can be loaded
	err := s.rig.gov.Tell(Acquire{
		Request: req,
		Watch: func(c *actor.Context[Msg], wrap func(actor.Down) Msg) func() {
			if s.unwatched {
				return func() {}
			}
			return actor.Watch(c, s.ref, wrap)
		},
		Reply: actor.ReplyTo(s.ref, func(g Grant) sessionMsg { return g }),
		Died:  DiedFunc(func(l *Lease) { s.died <- l }),
	})
	if err != nil {
		s.rig.t.Error(err)
	}
}

// wait waits for the governor's reply and returns it.
func (s *sess) wait() Grant {
	g := <-s.grants
	s.lease = g.Lease
	return g
}

func (s *sess) release(how GiveBack) {
	if err := s.rig.gov.Tell(Release{Session: s.ref.ID(), Lease: s.lease, How: how}); err != nil {
		s.rig.t.Error(err)
	}
}

func (r *rig) info() Info {
	r.t.Helper()
	synctest.Wait()
	v, err := r.sys.Inspect(r.t.Context(), r.gov.ID())
	if err != nil {
		r.t.Fatal(err)
	}
	return v.(Info)
}

func causeOf(err error) refusal.Cause {
	if e := (*refusal.Error)(nil); errors.As(err, &e) {
		return e.Cause
	}
	return 0
}
