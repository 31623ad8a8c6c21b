package backend

import (
	"context"
	"sync/atomic"

	"sluice.internal/sluice.git/tds"
)

// Spare is a connection whose handshake runs before its login is known. Dial logs in on it if it is set
// as Target.Spare. The spare and the Dial share one slot, so Dial opens no other connection until the
// spare has closed.
//
// Call Open once, on any goroutine. Dial and Close may start meanwhile, but must not overlap each other.
type Spare struct {
	target    *Target
	federated bool
	mayBeOpen *atomic.Bool // the connection was closed, but may still be open at the server

	ctx      context.Context
	cancel   context.CancelCauseFunc
	openDone chan struct{} // closed when Open returns
	wire     *Wire         // nil if the handshake has failed, or the connection was taken
	used     bool
}

// NewSpare returns an unopened spare for the server that a login with the given key would try first.
// federated is as for the function Open. ctx limits the handshake.
func NewSpare(ctx context.Context, t *Target, key Key, federated bool) *Spare {
	search := t.Search(&tds.Login7{UserName: key.User, Database: key.Database, TypeFlags: key.TypeFlags})
	s := &Spare{target: search.Next(), federated: federated, mayBeOpen: search.mayBeOpen, openDone: make(chan struct{})}
	if key.Server != "" {
		s.target = search.targetAt(key.Server)
	}
	s.target.socket = new(dialSocket)
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	return s
}

// Open connects and completes the handshake up to LOGIN7, unless the spare's context has ended.
func (s *Spare) Open() (err error) {
	defer close(s.openDone)
	defer s.cancel(nil)
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	s.target.socket.closeOnPanic(func() { s.wire, err = open(s.ctx, s.target, s.target.Address, s.federated) })
	return err
}

// Close closes the connection like Conn.Close, unless a Dial has taken it. It reports whether the
// server has responded to a login on it.
func (s *Spare) Close(abort bool) (used bool) {
	if abort {
		s.cancel(ErrCut)
	}
	s.cancel(nil)
	if w := s.take(); w != nil {
		if abort {
			w.Abort()
		}
		w.Close()
	}
	return s.used
}

// take waits for the handshake, and returns its connection at most once.
func (s *Spare) take() *Wire {
	<-s.openDone
	w := s.wire
	s.wire = nil
	return w
}

// logIn runs a login on the spare. It returns neither a connection nor an error if the caller must
// open a new connection, because the spare is dead, unsuitable or already taken. s may be nil.
func (s *Spare) logIn(ctx context.Context, address string, federated bool, login func(*Wire) (*Conn, error)) (*Conn, error) {
	if s == nil {
		return nil, nil
	}
	suits := address == s.target.Address && federated == s.federated
	if !suits {
		s.cancel(nil)
	}
	stop := context.AfterFunc(ctx, func() { s.cancel(context.Cause(ctx)) })
	w := s.take()
	stop()
	switch {
	case w == nil:
	case !suits || ctx.Err() != nil || !(&Conn{tcp: w.tcp, closer: w.closer}).Alive():
		w.closeFailedAttempt(ctx)
	default:
		c, err := login(w)
		s.used = err == nil || refusalOf(err) != nil
		if s.used || isCredentialError(err) || ctx.Err() != nil {
			return c, err
		}
	}
	if s.mayBeOpen.Load() {
		return nil, &DialError{StageLogin, address, errNotClosed}
	}
	return nil, nil
}
