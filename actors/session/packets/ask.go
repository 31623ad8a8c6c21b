package packets

import (
	"errors"
	"syscall"

	"sluice.internal/sluice.git/actors/rawio"
)

// ErrNotSilent means that the peer sent data or closed the connection before the request was sent.
var ErrNotSilent = errors.New("the server had closed the connection before the request was sent")

// Asks reports whether Ask can check this connection for unsolicited data before sending.
func (c *Conn) Asks() bool { return c.raw != nil && c.buf == nil }

// Asker is notified when its whole message has been sent.
type Asker interface{ Sent() }

// Ask sends a whole message, calls by.Sent, and waits for the first bytes of the response. If silent
// is set and the peer has already sent data, Ask sends nothing and returns ErrNotSilent. That check is
// skipped if Asks is false. Any error means that the message was not sent completely; read errors are
// left to Next.
//
// Ask saves a system call: Send followed by Next makes one empty read before it waits. Setting silent
// costs one read again, but detects an idle connection that the server has closed. The request can then
// move to another connection, which is impossible once it is sent.
func (c *Conn) Ask(b []byte, silent bool, by Asker) error {
	if !c.Asks() {
		return c.sendAll(b, by)
	}
	op := reads.Get().(*readOp)
	op.ask = pendingSend{b, silent, by}
	_ = c.raw.Read(op.read)
	rest, err := op.ask.rest, op.err
	if op.buf != nil {
		c.buf, c.from, c.to = op.buf, 0, int32(op.n)
	}
	op.buf, op.err, op.ask = nil, nil, pendingSend{}
	reads.Put(op)
	switch {
	case len(rest) == 0:
		return nil
	case err != nil:
		return err
	}
	return c.sendAll(rest, by) // the socket's send buffer was full
}

func (c *Conn) sendAll(b []byte, by Asker) error {
	err := c.Send(b)
	if err == nil {
		by.Sent()
	}
	return err
}

// pendingSend is the message that a readOp sends before it reads.
type pendingSend struct {
	rest             []byte
	checkUnsolicited bool
	by               Asker
}

// sendRaw sends the message on the socket, and returns true if it could not send all of it. The
// runtime's poller is already armed, so it will report any data that arrives later. look is a scratch
// buffer of at least one byte.
func (a *pendingSend) sendRaw(fd uintptr, look []byte) (over bool, err error) {
	if a.checkUnsolicited {
		if _, no := rawio.ReadFD(fd, look); no != syscall.EAGAIN {
			return true, ErrNotSilent
		}
	}
	for len(a.rest) > 0 {
		n, no := rawio.WriteFD(fd, a.rest)
		if no == syscall.EAGAIN {
			return true, nil
		} else if no != 0 {
			return true, no
		}
		a.rest = a.rest[n:]
	}
	a.by.Sent()
	return false, nil
}
