package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/tds"
)

// link is a relay in front of a server. It adds a round-trip time and counts TDS requests, which
// must not be encrypted.
//
// Requests get the whole delay and responses none. A client that waits for each response cannot
// distinguish that from half each way, and it halves the number of timers.
type link struct {
	listener net.Listener
	server   string
	rtt      time.Duration
	timer    *preciseTimer
	queue    chan delayedPacket // in the order of their due times, because the delay is constant
	relays   sync.WaitGroup
	done     chan struct{} // closed when deliver has returned

	requests, logins atomic.Int64
	trace            atomic.Pointer[tracer]

	mu     sync.Mutex
	delays []time.Duration // actual delays since the last takeDelays
}

// delayedPacket is a packet on its way to the server. If data is nil, the connection is closed instead.
type delayedPacket struct {
	to   net.Conn
	data []byte
	sent time.Time
}

const (
	linkQueue = 4096    // queued packets; far more than one per connection
	maxDelays = 1 << 16 // most samples kept between two calls of takeDelays
)

func startLink(server string, rtt time.Duration) (*link, error) {
	timer, err := newPreciseTimer()
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", loopbackAddress(0))
	if err != nil {
		return nil, errors.Join(err, timer.file.Close())
	}
	k := &link{listener: listener, server: server, rtt: rtt, timer: timer, queue: make(chan delayedPacket, linkQueue), done: make(chan struct{})}
	k.relays.Go(k.accept)
	go k.deliver()
	return k, nil
}

func (k *link) address() string { return k.listener.Addr().String() }

// close waits for all connections, so the server or the clients must have closed them.
func (k *link) close() {
	k.listener.Close()
	k.relays.Wait()
	close(k.queue)
	<-k.done
	k.timer.file.Close()
}

func (k *link) accept() {
	for id := 1; ; id++ {
		client, ok := accept.Next(context.Background(), k.listener, nil)
		if !ok {
			return
		}
		server, err := net.Dial("tcp", k.server)
		if err != nil {
			client.Close()
			continue
		}
		k.relays.Go(func() { k.forward(id, client, server) })
		k.relays.Go(func() {
			// The wrappers prevent splice, which takes more system calls for small responses.
			_, _ = io.Copy(struct{ io.Writer }{client}, struct{ io.Reader }{server})
			client.Close()
		})
	}
}

func (k *link) forward(id int, client, server net.Conn) {
	defer func() { k.queue <- delayedPacket{to: server, sent: time.Now()} }()
	in, first := tds.NewPacketReader(client, tds.MaxPacketSize+1), true
	for {
		h, packet, err := in.Next()
		if err != nil {
			return
		}
		p := delayedPacket{server, bytes.Clone(packet), time.Now()}
		switch {
		case first && h.Type == tds.PacketLogin7:
			k.logins.Add(1)
		case first && h.Type.IsRequest():
			k.requests.Add(1)
			if t := k.trace.Load(); t != nil {
				t.request(id, h, packet[tds.HeaderSize:])
			}
		}
		first = h.EOM()
		k.queue <- p
	}
}

func (k *link) deliver() {
	defer close(k.done)
	for p := range k.queue {
		err := k.timer.sleep(k.rtt - time.Since(p.sent))
		if err == nil && p.data != nil {
			k.record(time.Since(p.sent))
			_, err = p.to.Write(p.data)
		}
		if err != nil || p.data == nil {
			p.to.Close()
		}
	}
}

func (k *link) record(delay time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.delays) < maxDelays {
		k.delays = append(k.delays, delay)
	}
}

// takeDelays returns the actual delays since the last call.
func (k *link) takeDelays() []time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	delays := k.delays
	k.delays = nil
	return delays
}

// preciseTimer is a timerfd. The runtime's own timers fire up to a millisecond late in an idle
// process, because it waits in epoll with a timeout in milliseconds.
type preciseTimer struct {
	fd   int
	file *os.File
}

func newPreciseTimer() (*preciseTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &preciseTimer{fd, os.NewFile(uintptr(fd), "timerfd")}, nil
}

func (t *preciseTimer) sleep(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	if err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}, nil); err != nil {
		return err
	}
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	return err
}
