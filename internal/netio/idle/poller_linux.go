package idle

import (
	"errors"
	"net"
	"sync"
	"syscall"
)

// Supported reports whether Pollers wait for connections on this system.
const Supported = true

// Poller waits for any number of connections on one goroutine. A nil Poller waits for
// none.
type Poller struct {
	sockets *epollSet
	loop    sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	waiting []waiting // indexed by file descriptor; dense, because the kernel assigns the lowest free one
	n       int       // number of watched connections
	lastKey int32
}

type waiting struct {
	key   int32 // distinguishes a reused descriptor from its predecessor; 0 if the entry is unused
	owner Owner
}

// NewPoller starts a Poller. Close stops it.
func NewPoller() (*Poller, error) {
	sockets, err := newEpollSet()
	if err != nil {
		return nil, err
	}
	p := &Poller{sockets: sockets}
	p.loop.Go(p.wait)
	return p, nil
}

// Close stops the Poller. Its connections stay open, and their owners get no more events.
func (p *Poller) Close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	wasClosed := p.closed
	p.closed = true // no call changes the epoll set after this
	p.mu.Unlock()
	if !wasClosed {
		_ = p.sockets.close() // waits for the loop, which takes mu
	}
	p.loop.Wait()
}

// Len returns the number of watched connections.
func (p *Poller) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.n
}

func (p *Poller) wait() {
	p.sockets.serve(make([]syscall.EpollEvent, 256), func(e syscall.EpollEvent) {
		if owner := p.take(Ticket{e.Pad, e.Fd}); owner != nil {
			owner.Happened()
		}
	})
}

// take stops watching a connection and returns its owner, or nil if it is no longer watched.
func (p *Poller) take(t Ticket) Owner {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.key == 0 || int(t.fd) >= len(p.waiting) || p.waiting[t.fd].key != t.key {
		return nil
	}
	owner := p.waiting[t.fd].owner
	p.waiting[t.fd] = waiting{}
	p.n--
	return owner
}

// Add watches a connection and notifies its owner once, when the event occurs. It returns false if
// the Poller or the connection is closed, or if the connection is not a socket. Remove must be
// called even after the connection is closed.
func (p *Poller) Add(conn net.Conn, until Event, owner Owner) (t Ticket, ok bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok || p == nil {
		return t, false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return t, false
	}
	a := additions.Get().(*addition)
	a.poller = p
	a.until = until
	a.owner = owner
	if raw.Control(a.run) == nil {
		t = a.ticket
	}
	*a = addition{run: a.run}
	additions.Put(a)
	return t, t != Ticket{}
}

// addition holds the arguments and result of one call of Add. It is reused, because a mostly
// idle client is added after each of its requests, and a closure would be allocated each time.
type addition struct {
	poller *Poller
	until  Event
	owner  Owner
	ticket Ticket
	run    func(fd uintptr)
}

var additions = sync.Pool{New: func() any {
	a := new(addition)
	a.run = func(fd uintptr) { a.ticket = a.poller.add(int32(fd), a.until, a.owner) }
	return a
}}

// add starts watching fd. It returns the zero Ticket if that fails.
func (p *Poller) add(fd int32, until Event, owner Owner) Ticket {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return Ticket{}
	}
	p.lastKey = max(p.lastKey+1, 1)
	e := syscall.EpollEvent{Events: syscall.EPOLLRDHUP | syscall.EPOLLONESHOT, Fd: fd, Pad: p.lastKey}
	if until == Readable {
		e.Events |= syscall.EPOLLIN
	}
	// Try to modify before adding: a socket stays in the epoll set until it is
	// closed, so most are already in it.
	err := p.sockets.control(syscall.EPOLL_CTL_MOD, int(fd), &e)
	if errors.Is(err, syscall.ENOENT) {
		err = p.sockets.control(syscall.EPOLL_CTL_ADD, int(fd), &e)
	}
	if err != nil {
		return Ticket{}
	}
	p.register(fd, waiting{p.lastKey, owner})
	return Ticket{key: p.lastKey, fd: fd}
}

// register records the owner of a descriptor. mu must be held.
func (p *Poller) register(fd int32, w waiting) {
	if missing := int(fd) + 1 - len(p.waiting); missing > 0 {
		p.waiting = append(p.waiting, make([]waiting, missing)...)
	}
	if p.waiting[fd].key == 0 {
		p.n++
	}
	p.waiting[fd] = w
}

// Remove stops watching a connection. It may be called at any time, and more than once.
func (p *Poller) Remove(t Ticket) {
	if p != nil {
		p.take(t)
	}
}
