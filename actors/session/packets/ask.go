package packets

import (
	"errors"
	"syscall"

	"sluice.internal/sluice.git/internal/netio/rawio"
)

// ErrNotSilent means that the peer sent data or closed the connection before the request was sent.
var ErrNotSilent = errors.New("the server had closed the connection before the request was sent")

// Asks reports whether Ask can check for unsolicited data before it sends. The check needs a plain TCP
// connection with no read buffer in use.
func (c *Conn) Asks() bool { return c.raw != nil && c.buf == nil }

// Asker is the caller of Ask. Ask calls Sent once the whole message has been written.
type Asker interface{ Sent() }

// Ask sends the message b, calls by.Sent, and waits for the first bytes of the response. This saves a
// system call over Send followed by Next, which makes one empty read before it waits. An error means
// that b was not sent completely. Read errors are left to Next.
//
// Set silent if the peer should have sent nothing yet. Ask then spends one read to check that. If the
// peer has sent data or closed the connection, Ask sends nothing and returns ErrNotSilent. The caller
// can still move the unsent request to another connection.
//
// If [Conn.Asks] is false, Ask only sends b and calls by.Sent.
func (c *Conn) Ask(b []byte, silent bool, by Asker) error {
	if !c.Asks() {
		return c.sendAll(b, by)
	}
	op := reads.Get().(*readOp)
	op.ask = pendingSend{b, silent, by}
	_ = c.raw.Read(op.read)
	rest, err := op.ask.rest, op.err
	if op.buf != nil {
		c.setBuffer(op.buf, op.n)
	}
	op.buf = nil
	op.err = nil
	op.ask = pendingSend{}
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

// sendRaw writes a.rest to the socket, and calls a.by.Sent if all of it was written. Otherwise it
// returns true, with a nil error if the send buffer is merely full. look is scratch space of at least
// one byte, for the check for unsolicited data.
//
// The response cannot be missed, because the runtime's poller is armed before sendRaw runs.
func (a *pendingSend) sendRaw(fd uintptr, look []byte) (over bool, err error) {
	if a.checkUnsolicited {
		if _, no := rawio.ReadFD(fd, look); no != syscall.EAGAIN {
			return true, ErrNotSilent
		}
	}
	if a.rest, err = writeAvailable(fd, a.rest); len(a.rest) > 0 {
		return true, err
	}
	a.by.Sent()
	return false, nil
}
