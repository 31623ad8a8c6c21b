package client

import (
	"errors"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/upload"
	"sluice.internal/sluice.git/tds"
)

// Upload returns the unread packets of the client's current message, which has the given type. The caller must
// close the result.
func (c *Conn) Upload(typ tds.PacketType) *upload.Request {
	return upload.New(uploadClient{input{&c.Wire}, c}, typ, c.host.Uploads, c.bucketID())
}

// SetReceiving records whether the service is reading a request that has not begun to run. A pause does not wait for
// such a request, so the service must check the gate after it has passed false.
func (c *Conn) SetReceiving(receiving bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watch.Receiving = receiving
}

// Receiving returns what SetReceiving has recorded.
func (c *Conn) Receiving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.watch.Receiving
}

const (
	// cancelDelay is how long to wait for an attention that the client has sent long ago, but that flow control
	// has held back with the end of its request. The request has a backend meanwhile.
	cancelDelay = 10 * time.Millisecond
	// maxCancelReads bounds that wait for a MARS client whose other streams keep sending.
	maxCancelReads = 3
)

// HasCanceled reports whether an attention follows a request that has been read whole. It consumes nothing, and leaves
// an error to the next read. No other goroutine may be reading the client.
func (c *Conn) HasCanceled() bool {
	canceled, _ := uploadClient{input{&c.Wire}, c}.CancelFollows()
	return canceled
}

// uploadClient adapts a Conn to upload.Client.
type uploadClient struct {
	input
	conn *Conn
}

// CancelFollows implements upload.Client. It reads with a deadline, because the attention may be in the socket, in the
// TLS layer or in a MARS frame.
func (u uploadClient) CancelFollows() (bool, error) {
	c := u.conn
	defer func() {
		_ = c.socket.SetReadDeadline(time.Time{})
		c.Lane().StayAwake()
	}()
	for range maxCancelReads {
		_ = c.socket.SetReadDeadline(time.Now().Add(cancelDelay))
		next, _, err := c.Wire.stream.Next()
		switch {
		case err == nil && next.Type == tds.PacketAttention:
			c.bufferRepeatedAttentions()
			return true, nil
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return false, err
		case !hasSent(c.socket): // on a busy node, the deadline can pass before the socket is read at all
			return false, nil
		}
	}
	return false, nil
}
