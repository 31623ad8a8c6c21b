package client

import (
	"errors"
	"io"
	"net"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/internal/refusal"
)

// disconnectingSocket is a client socket that simulates a disconnect before its Write returns.
type disconnectingSocket struct {
	net.Conn
	disconnect func()
}

func (s *disconnectingSocket) Write(p []byte) (int, error) {
	s.disconnect()
	return len(p), nil
}

type closeRecorder struct {
	Owner
	err error
}

func (o *closeRecorder) Closed(_ bucket.GiveBack, err error) { o.err = err }

func TestFinalErrorIsTheCauseIfTheClientDisconnectsFirst(t *testing.T) {
	why := &refusal.Error{Cause: refusal.QueueTimeout}
	for name, end := range map[string]func(*Conn){
		"refused login": func(c *Conn) { c.Refuse(why) },
		"lost backend":  func(c *Conn) { c.BackendFailed(why, true) },
	} {
		near, _ := net.Pipe()
		socket, owner := &disconnectingSocket{Conn: near}, &closeRecorder{}
		c := idleConn(socket)
		c.owner, c.phase, c.Bucket().Metrics.Errors = owner, phase.Login, func(string) Counter { return &count{} }
		socket.disconnect = func() { c.handleReadError(io.EOF) }
		end(c)
		if !errors.Is(owner.err, why) {
			t.Errorf("%s: the session ended with %v", name, owner.err)
		}
	}
}
