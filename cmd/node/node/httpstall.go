package node

import (
	"net"
	"time"
)

const (
	// httpStallTimeout is how long a caller may take to send a whole request, or to read a part of the response.
	httpStallTimeout = 30 * time.Second
	// httpWritePart is the size of such a part.
	httpWritePart = 64 << 10
)

// stallListener closes the connections of callers that stop reading. http.Server.WriteTimeout cannot do that, because it
// would also end the requests that rightly take long, such as an upgrade.
type stallListener struct{ net.Listener }

func (l stallListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return stallConn{c}, nil
}

type stallConn struct{ net.Conn }

func (c stallConn) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		_ = c.SetWriteDeadline(time.Now().Add(httpStallTimeout)) // if that fails, so does Write
		n, err = c.Conn.Write(b[written:min(len(b), written+httpWritePart)])
		written += n
	}
	return written, err
}

// CloseWrite lets the HTTP server deliver its response to a request that it has not read to the end.
func (c stallConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
