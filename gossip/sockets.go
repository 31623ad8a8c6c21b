package gossip

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist"
)

const (
	anyAddress      = "0.0.0.0"
	maxDatagramSize = 64 << 10
	// receiveBufferSize is the preferred size of the UDP socket's receive buffer.
	receiveBufferSize = 2 << 20
	// socketRetryDelay is the pause after a failed accept or read, as when descriptors have run out.
	socketRetryDelay = 50 * time.Millisecond
)

// sockets is the gossip port, for UDP and TCP. memberlist.NetTransport would allocate 64 KiB for each
// packet, or 2 MB per second in a busy fleet.
type sockets struct {
	bindAddr string
	tcp      *net.TCPListener
	udp      *net.UDPConn
	packets  chan *memberlist.Packet
	streams  chan net.Conn

	stop    context.CancelFunc
	running sync.WaitGroup
}

// openSockets opens the port. With port 0 it retries, because the chosen port may be free only for TCP.
func openSockets(bind string, port int, l *log.Logger) (*sockets, error) {
	s := &sockets{bindAddr: cmp.Or(bind, anyAddress), packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	err := s.open(port)
	for tries := 1; err != nil && port == 0 && tries < 10; tries++ {
		err = s.open(port)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip: listen on %s port %d: %w", s.bindAddr, port, err)
	}
	for size := receiveBufferSize; size >= maxDatagramSize; size /= 2 {
		if s.udp.SetReadBuffer(size) == nil { // some systems refuse a size over their limit
			break
		}
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	buffer := make([]byte, maxDatagramSize)
	s.running.Go(func() { repeat(ctx, l, func() error { return s.receive(ctx, buffer) }) })
	s.running.Go(func() { repeat(ctx, l, func() error { return s.accept(ctx) }) })
	return s, nil
}

func (s *sockets) open(port int) (err error) {
	ip := net.ParseIP(s.bindAddr)
	s.tcp, err = net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return err
	}
	s.udp, err = net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: s.addr().Port})
	if err != nil {
		_ = s.tcp.Close()
	}
	return err
}

func (s *sockets) addr() *net.TCPAddr { return s.tcp.Addr().(*net.TCPAddr) }

// repeat calls step until ctx ends.
func repeat(ctx context.Context, l *log.Logger, step func() error) {
	for ctx.Err() == nil {
		if err := step(); err != nil && ctx.Err() == nil {
			l.Printf("[ERR] %v", err)
			await(ctx, time.After(socketRetryDelay))
		}
	}
}

func (s *sockets) receive(ctx context.Context, buffer []byte) error {
	n, from, err := s.udp.ReadFromUDP(buffer)
	if err != nil || n == 0 { // memberlist expects at least a byte
		return err
	}
	select {
	case s.packets <- &memberlist.Packet{Timestamp: time.Now(), From: from, Buf: bytes.Clone(buffer[:n])}:
	case <-ctx.Done():
	}
	return nil
}

func (s *sockets) accept(ctx context.Context) error {
	conn, err := s.tcp.Accept()
	if err != nil {
		return err
	}
	select {
	case s.streams <- conn:
		return nil
	case <-ctx.Done():
		return conn.Close()
	}
}

func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }

func (s *sockets) StreamCh() <-chan net.Conn { return s.streams }

// FinalAdvertiseAddr returns the configured address, or else the bound one, or else a private address
// of this machine.
func (s *sockets) FinalAdvertiseAddr(configured string, port int) (net.IP, int, error) {
	if configured != "" {
		ip := net.ParseIP(configured)
		if ip == nil {
			return nil, 0, fmt.Errorf("the advertise address %q is not an IP address", configured)
		}
		if short := ip.To4(); short != nil {
			ip = short
		}
		return ip, port, nil
	}
	if s.bindAddr != anyAddress {
		return s.addr().IP, s.addr().Port, nil
	}
	private, err := sockaddr.GetPrivateIP()
	if ip := net.ParseIP(private); ip != nil {
		return ip, s.addr().Port, nil
	}
	return nil, 0, cmp.Or(err, errors.New("no private IP address found: set the advertise address"))
}

func (s *sockets) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", a.Addr)
	if err == nil {
		_, err = s.udp.WriteToUDP(b, to)
	}
	return time.Now(), err
}

// Shutdown closes the port. It may be repeated.
func (s *sockets) Shutdown() error {
	s.stop()
	_ = s.tcp.Close()
	_ = s.udp.Close()
	s.running.Wait()
	return nil
}
