package nodetest

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Dial returns a scripted client that has sent nothing yet and is closed with the test.
// A read times out only if no such client of the node receives anything for testwait.Timeout.
func (n *Node) Dial(t *testing.T) *tdstest.Client {
	t.Helper()
	c := testnet.Dial(t, n.TDS().String())
	t.Cleanup(func() { _ = c.Close() })
	return tdstest.NewClient(progressConn{c, &n.received})
}

// progressConn is a connection that does not time out while other connections are receiving data.
// The connections share one counter of received bytes. A plain timeout would fail a client that is
// only waiting in the queue while others are served.
type progressConn struct {
	net.Conn
	received *atomic.Int64
}

func (c progressConn) Read(p []byte) (int, error) {
	for {
		before := c.received.Load()
		_ = c.SetReadDeadline(time.Now().Add(testwait.Timeout))
		n, err := c.Conn.Read(p)
		if c.received.Add(int64(n)) == before || n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
}

// CloseWrite closes the sending half of the connection.
func (c progressConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (c progressConn) Write(p []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(testwait.Timeout))
	return c.Conn.Write(p)
}
