package gossip

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// LinkConfig holds the settings for Listen.
type LinkConfig struct {
	// ID, Cluster, Protocol and SecretKey have the same meaning as in Config.
	ID, Cluster string
	Protocol    int
	SecretKey   []byte
	// BindAddr is an IP address; empty means all addresses. Port 0 picks a free port.
	BindAddr string
	Port     int
	// Resolve returns a peer's current host:port. It is called often and concurrently,
	// and must not block.
	Resolve func(id string) (addr string, ok bool)
	// Alive reports whether a failed link to the peer should be reported as a problem. If
	// it is nil, every failed link is reported. It must not block.
	Alive func(id string) bool
	// Handle receives a message, and may keep msg. Calls are sequential for one peer and
	// concurrent across peers. It runs on the link's reader goroutine, and must neither
	// block nor call Close.
	Handle func(from string, msg []byte)
	// Answer returns the reply to a peer's Call. If it is nil, all calls are refused. It
	// runs on its own goroutine, and must return when ctx ends, which means that the
	// caller has given up.
	Answer func(ctx context.Context, from string, request []byte) []byte
	Log    *slog.Logger

	// Listener and Dial replace the network, in tests.
	Listener net.Listener
	Dial     func(ctx context.Context, addr string) (net.Conn, error)
}

// Limits and timeouts of links.
const (
	queueMessages = 1024    // messages queued per peer
	queueBytes    = 4 << 20 // bytes queued per peer
	// maxWait is how long a message may be queued before it is dropped. An older heartbeat
	// would be useless.
	maxWait = 10 * time.Second

	dialTimeout       = 3 * time.Second
	helloTimeout      = 5 * time.Second
	writeTimeout      = 5 * time.Second
	pingEvery         = 3 * time.Second
	idleTimeout       = 9 * time.Second // a connection that receives nothing for this long is closed
	firstBackoff      = 50 * time.Millisecond
	maxBackoff        = 2 * time.Second
	idlePeerRetention = time.Minute
	maxPeers          = 8192
	maxPendingHellos  = 64 // accepted connections that have not completed the hello
	linkBuffer        = 4 << 10
)

// Links manages this process's connections to its peers. Each side dials the connection
// on which it sends; the reverse direction carries only pongs. It is safe for
// concurrent use.
type Links struct {
	cfg      LinkConfig
	log      *slog.Logger
	hello    hello
	tls      *tls.Config // nil without a key
	listener net.Listener
	problems *problemSet

	ctx        context.Context
	cancel     context.CancelFunc
	wg         sync.WaitGroup
	helloSlots chan struct{} // semaphore for hello exchanges in progress
	callSlots  chan struct{} // semaphore for calls being answered

	idleCalls   idleCalls    // outbound connections that are kept open between calls
	idleCallers atomic.Int32 // number of inbound connections between calls

	mu     sync.Mutex
	peers  map[string]*peer
	closed bool
}

// Listen opens the port of this process's links.
func Listen(cfg LinkConfig) (*Links, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	l := &Links{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		hello:    hello{protocol: cfg.Protocol, cluster: cfg.Cluster, id: cfg.ID},
		problems: newProblemSet(), helloSlots: make(chan struct{}, maxPendingHellos), callSlots: make(chan struct{}, maxIncomingCalls), peers: map[string]*peer{},
		idleCalls: idleCalls{byPeer: map[string]idleCall{}},
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
	if len(cfg.SecretKey) > 0 {
		var err error
		if l.tls, err = tlsConfig(cfg.SecretKey); err != nil {
			return nil, err
		}
	}
	l.listener = cfg.Listener
	if l.listener == nil {
		lc := net.ListenConfig{KeepAliveConfig: keepAlive}
		ln, err := lc.Listen(l.ctx, "tcp", net.JoinHostPort(cfg.BindAddr, strconv.Itoa(cfg.Port)))
		if err != nil {
			return nil, fmt.Errorf("links: %w", err)
		}
		l.listener = ln
	}
	if l.cfg.Dial == nil {
		l.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			d := net.Dialer{KeepAliveConfig: keepAlive}
			return d.DialContext(ctx, "tcp", addr)
		}
	}
	l.wg.Go(l.accept)
	l.wg.Go(l.maintain)
	return l, nil
}

func (c *LinkConfig) check() error {
	var errs []error
	if !printable(c.ID, maxID) || !printable(c.Cluster, maxCluster) || c.Protocol < 0 {
		errs = append(errs, fmt.Errorf("%w: ID %.40q, cluster %.40q or protocol %d", errConfig, c.ID, c.Cluster, c.Protocol))
	}
	if net.ParseIP(c.BindAddr) == nil && c.BindAddr != "" {
		errs = append(errs, fmt.Errorf("%w: bind address %q is not an IP address", errConfig, c.BindAddr))
	}
	if c.Port < 0 || c.Port > 65535 {
		errs = append(errs, fmt.Errorf("%w: port %d is out of range", errConfig, c.Port))
	}
	if c.Resolve == nil || c.Handle == nil {
		errs = append(errs, fmt.Errorf("%w: links need Resolve and Handle", errConfig))
	}
	return errors.Join(append(errs, checkKey(c.SecretKey))...)
}

// Addr is the address the links are listening on.
func (l *Links) Addr() net.Addr { return l.listener.Addr() }

// Send queues a message for a peer without blocking, and takes ownership of msg. The
// message arrives at most once, and in order within one connection. Messages in transit
// are lost if the connection breaks. The error is errFull, ErrUnknownPeer, errTooLarge
// or ErrClosed.
func (l *Links) Send(to string, msg []byte) error { return l.send(to, msg, false) }

// SendUrgent is like Send, but the message overtakes those that Send has queued, and is accepted
// even if their queue is full.
func (l *Links) SendUrgent(to string, msg []byte) error { return l.send(to, msg, true) }

func (l *Links) send(to string, msg []byte, urgent bool) error {
	if len(msg) > maxMessage {
		return fmt.Errorf("message of %d bytes, limit %d: %w", len(msg), maxMessage, errTooLarge)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return errClosed
	}
	p := l.peers[to]
	if p == nil || p.stop == nil {
		if err := l.startSender(to); err != nil {
			return err
		}
		p = l.peers[to]
	}
	return p.enqueue(msg, urgent, time.Now())
}

// startSender starts the goroutine that sends to a peer. l.mu must be held.
func (l *Links) startSender(to string) error {
	if _, ok := l.cfg.Resolve(to); !ok || to == l.cfg.ID {
		return fmt.Errorf("%.60q: %w", to, ErrUnknownPeer)
	}
	p, err := l.peer(to)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	p.stop = cancel
	l.wg.Go(func() {
		defer cancel()
		p.run(ctx)
	})
	return nil
}

// peer returns a peer's record, creating it if necessary. l.mu must be held.
func (l *Links) peer(id string) (*peer, error) {
	p := l.peers[id]
	if p == nil {
		if len(l.peers) >= maxPeers {
			return nil, fmt.Errorf("limit of %d peers reached: %w", maxPeers, errFull)
		}
		p = &peer{links: l, id: id, queue: newOutbox()}
		p.lastUsed.Store(time.Now())
		l.peers[id] = p
	}
	return p, nil
}

// PeerStats holds the link statistics of one peer.
type PeerStats struct {
	ID string
	// Connected means that the outbound connection is up. Inbound means that the
	// peer's connection to this process is up.
	Connected, Inbound       bool
	Queued                   int
	Sent, Received           uint64 // counts of messages written, and of messages passed to Handle
	Dropped                  uint64 // messages dropped: queue full, too old, or a failed write
	BytesSent, BytesReceived uint64 // message payload only
	LastError                string
}

// Stats returns the statistics of all peers, sorted by ID. They restart at zero for a
// peer that was forgotten after an idle minute.
func (l *Links) Stats() []PeerStats {
	l.mu.Lock()
	all := make([]PeerStats, 0, len(l.peers))
	for _, p := range l.peers {
		all = append(all, p.stats())
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b PeerStats) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// Problems returns the current link problems, oldest first.
func (l *Links) Problems() []Problem { return l.problems.list() }

// noteMismatch records err as a problem if it shows a mismatch or a foreign protocol, rather
// than just a lost connection.
func (l *Links) noteMismatch(subject string, err error) {
	var kind Kind
	switch {
	case errors.Is(err, errOtherKey):
		kind = OtherKey
	case errors.Is(err, errOtherCluster):
		kind = OtherCluster
	case errors.Is(err, errOtherProtocol):
		kind = OtherProtocol
	case errors.Is(err, errNotPeer), errors.Is(err, errTooLarge):
		kind = NotPeer
	default:
		return
	}
	text := "link with " + subject + ": " + sanitize(err.Error())
	if l.problems.note(kind, subject, text, time.Now()) {
		l.log.Warn("gossip: "+text, "kind", string(kind), "subject", subject)
	}
}

// maintain periodically forgets idle peers that no longer resolve, expires old problems and
// idle connections, and reports unreachable peers.
func (l *Links) maintain() {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for await(l.ctx, tick.C) {
		now := time.Now()
		l.problems.sweep(now)
		l.idleCalls.expire(now)
		l.mu.Lock()
		ids := slices.Collect(maps.Keys(l.peers))
		l.mu.Unlock()
		for _, id := range ids {
			if _, ok := l.cfg.Resolve(id); !ok {
				l.forget(id, now)
			}
		}
		l.noteUnreachable(now)
	}
}

func (l *Links) forget(id string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[id]
	if p == nil || p.queue.len() > 0 || now.Sub(p.lastUsed.Load().(time.Time)) < idlePeerRetention {
		return
	}
	if p.stop != nil {
		p.stop()
		p.stop = nil
	}
	if p.in == nil {
		delete(l.peers, id)
	}
}

// Close closes all links and waits for their goroutines. Queued messages are lost.
func (l *Links) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	l.mu.Unlock()
	l.cancel()
	l.idleCalls.close()
	err := l.listener.Close()
	l.wg.Wait()
	return err
}
