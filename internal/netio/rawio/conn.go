// Package rawio reads and writes TCP connections without notifying Go's scheduler of each system
// call, unlike package net. The sockets are non-blocking, so the calls return at once. The
// notifications would be a fifth of the total cost of a relayed request.
package rawio

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// Conn is a TCP connection whose Read and Write use raw system calls. It is for layers that use a
// connection only through those methods, such as TLS.
type Conn struct {
	*net.TCPConn
	raw syscall.RawConn

	writeMu     sync.Mutex
	nonblocking bool                   // WithoutBlocking is running
	unsent      atomic.Pointer[[]byte] // nil if there are no such bytes; changed only with writeMu held
}

// Wrap returns a Conn, or c itself if it is not a TCP connection.
func Wrap(c net.Conn) net.Conn {
	t, ok := c.(*net.TCPConn)
	if !ok || !Supported {
		return c
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return c
	}
	return &Conn{TCPConn: t, raw: raw}
}

// Unwrap returns the connection that was passed to Wrap.
func Unwrap(c net.Conn) net.Conn {
	if w, ok := c.(*Conn); ok {
		return w.TCPConn
	}
	return c
}

// call is the state of one Read or Write. Calls are pooled, because their method values would
// otherwise be allocated each time.
type call struct {
	b           []byte // the data to write, or the buffer to read into
	n           int
	nonblocking bool // a write ends when the socket is full
	no          syscall.Errno
	read, write func(fd uintptr) bool
}

var calls = sync.Pool{New: func() any {
	c := &call{}
	c.read, c.write = c.readRaw, c.writeRaw
	return c
}}

func (c *call) readRaw(fd uintptr) bool {
	c.n, c.no = ReadFD(fd, c.b)
	return c.no != syscall.EAGAIN
}

func (c *call) writeRaw(fd uintptr) bool {
	for c.n < len(c.b) {
		n, no := WriteFD(fd, c.b[c.n:])
		if no == syscall.EAGAIN && c.nonblocking {
			break
		}
		if no != 0 {
			c.no = no
			return no != syscall.EAGAIN
		}
		c.n += n
	}
	c.no = 0
	return true
}

// end returns the call's result and puts c back in the pool. err is the syscall.RawConn's error.
func (c *call) end(op, name string, of *net.TCPConn, err error) (int, error) {
	n, no := c.n, c.no
	c.b = nil
	c.n = 0
	c.no = 0
	calls.Put(c)
	if err == nil && no != 0 {
		err = &net.OpError{Op: op, Net: "tcp", Source: of.LocalAddr(), Addr: of.RemoteAddr(), Err: os.NewSyscallError(name, no)}
	}
	return n, err
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	r := calls.Get().(*call)
	r.b = b
	n, err := r.end("read", "recvfrom", c.TCPConn, c.raw.Read(r.read))
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(b []byte) (n int, err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	inTurn, err := c.sendUnsent()
	if inTurn && len(b) > 0 {
		n, err = c.send(b)
	}
	if err != nil || n == len(b) {
		return n, err
	}
	c.keep(b[n:])
	return len(b), nil
}

// send writes b to the socket. It writes less without an error only during WithoutBlocking. writeMu must be held.
func (c *Conn) send(b []byte) (int, error) {
	w := calls.Get().(*call)
	w.b = b
	w.nonblocking = c.nonblocking
	return w.end("write", "sendto", c.TCPConn, c.raw.Write(w.write))
}
