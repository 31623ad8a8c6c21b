// Package client manages a client's connection: the goroutine that reads it, the phase it is in,
// and how it ends. A Service interprets the requests.
//
// A Conn coordinates parts that have one job each and do not depend on the Conn:
//
//	Profile      who the client is, and its bucket
//	Wire         its packets, and the node's own responses
//	Pass         whether a pause or a move stops its next request
//	usage.Meter  its waits, leases and statements
//	pins.List    why it keeps its backend
//
// Packages drain, timeout and watch decide when to drain a Conn, time it out or
// start its second reader, and package report describes its Status.
//
// Any goroutine may call a method unless its comment says otherwise. The Conn's mutex is private,
// and is never held while calling a Service, an Owner or anything that parses or blocks.
package client

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/drain"
	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/actors/session/internal/timeout"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/actors/session/internal/watch"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// Conn is a client's connection. There is one for every idle client, so its fields are ordered to
// minimize padding.
type Conn struct {
	Profile
	Wire  Wire
	Pass  Pass
	Usage usage.Meter
	Pins  pins.List

	tran     transactionClock
	timeouts atomic.Pointer[timeout.Limits] // nil: no timeouts
	mark     atomic.Pointer[unserved.Mark]  // see Conn.Mark
	closed   atomic.Bool                    // written only with mu held

	mu                sync.Mutex // lock order: mu before the lock of Usage
	traits            Traits     // the result of service.Traits
	phase             phase.Phase
	movable           bool  // the client can recover its session on another node
	gone              bool  // the client cannot be read or written any more
	timeoutEnforced   bool  // a timeout has expired the session, or interrupted it during a request
	messagesDelivered uint8 // messages passed to the service since the last request began, modulo 256
	obstacle          readonly.Obstacle
	pendingOutcome    pendingOutcome
	parking           parking
	service           Service
	phaseStart        time.Duration // when the phase began, measured like all times here from the accept
	times             phase.Times
	cause             error // why the node ends the session; nil if it is not ending it
	watch             watch.State
	drain             drain.State
}

// New returns the connection of a client that has sent nothing yet. It is not read before Run.
func New(host *Host, owner Owner, socket net.Conn) *Conn {
	c := &Conn{Profile: Profile{host: host, owner: owner, acceptedAt: time.Now(), socket: socket, packetSize: tds.DefaultPacketSize}, service: NoService{}}
	c.Wire.profile = &c.Profile
	c.Pass.conn = c
	c.Wire.stream.Attach(socket)
	c.Usage.Init(account{&c.Profile})
	return c
}

// Greeted records the handshake. It is called once.
func (c *Conn) Greeted(g Greeting) {
	if g.Stream != nil {
		c.Wire.stream.Attach(g.Stream)
	}
	c.recordHandshake(g)
}

// Serve hands the client to a service, whose Start must then answer the login.
func (c *Conn) Serve(s Service) {
	traits := s.Traits()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.service, c.traits = s, traits
}

// Service returns the client's current service.
func (c *Conn) Service() Service {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.service
}

// RelayLogin lets the client's SSPI and access token messages through to the service.
func (c *Conn) RelayLogin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setPhase(phase.LoginRelay, c.Age())
}

// Acceptance is the response to a successful login.
type Acceptance struct {
	Tokens     []byte
	SPID       uint16
	PacketSize int  // the packet size of the node's own responses; 0: the default
	Movable    bool // the client can recover its session on another node
}

// Accept answers the login, after which the client is idle. It returns false if the connection
// is closed.
func (c *Conn) Accept(a Acceptance) bool {
	c.mu.Lock()
	if a.PacketSize != 0 {
		c.packetSize = int32(a.PacketSize)
	}
	c.movable = a.Movable
	c.setPhase(phase.Idle, c.Age()) // must come first: the client may send as soon as it has the response
	c.watchLink()
	console := c.traits.Console
	c.mu.Unlock()
	if c.closed.Load() {
		return false
	}
	if !console {
		a.Tokens = append(c.marsNotice(), a.Tokens...)
	}
	if err := c.Wire.stream.Send(tds.AppendMessage(nil, tds.PacketReply, 0, a.SPID, tds.DefaultPacketSize, a.Tokens)); err != nil {
		c.Close(bucket.Unused, ClientLost(err))
		return false
	}
	if !console {
		c.host.Metrics.LoginSeconds.Update(c.Age().Seconds())
		c.host.Metrics.Errors.LoggedIn(c.Now(), c.bucketID())
		c.ResumeDrain()
	}
	return true
}

// marsNotice returns the message for a client that asked for MARS and did not get it.
func (c *Conn) marsNotice() []byte {
	if !c.hello.asksMARS {
		return nil
	}
	Inc(c.host.Metrics.MARS)
	if c.Lane() != nil {
		return nil
	}
	m := tds.ServerError{State: 1, Server: c.host.Node, Line: 1, Text: "Sluice: MultipleActiveResultSets (MARS) is off on this connection: read or close a result before the next command."}
	return m.Append(nil, c.Version())
}

// Refuse answers the login with an error, and closes the connection.
func (c *Conn) Refuse(err error) {
	err = wait.Total(err, c.Age(), c.Usage.HasWaited())
	c.SetCause(err)
	tokens, _ := c.Wire.ReportError(err)
	_ = c.Wire.sendWithTimeout(c.Wire.Packets(tds.Done{Status: tds.DoneError}.Append(tokens, c.Version())))
	c.Close(bucket.Unused, err)
}

// Branch returns a new idle Conn for a MARS request that runs concurrently with
// the client's current request. It returns nil if the client has no request in
// progress, or is being drained.
func (c *Conn) Branch(owner Owner, lane *mars.Lane) *Conn {
	from, _ := c.Address().(*net.TCPAddr)
	c.mu.Lock()
	busy := c.phase == phase.Busy && !c.drain.Active()
	c.mu.Unlock()
	if !busy {
		return nil
	}
	b := New(c.host, branchOwner{owner, c}, lane)
	b.hello = c.hello
	b.packetSize = c.packetSize
	b.phase = phase.Idle
	b.hello.from, b.hello.lane = from, lane
	b.greeted.Store(true)
	b.timeouts.Store(c.timeouts.Load())
	b.bucket.Store(c.Bucket())
	b.Pass.places.Store(c.Pass.places.Load())
	b.terms.Store(c.terms.Load())
	return b
}

// Merge adds the request and byte counts of a finished MARS branch (see Branch) to c. It
// restarts the client's idle time, because the client was not idle while the branch ran.
func (c *Conn) Merge(branch *Conn) {
	c.Wire.requests.Add(branch.Wire.requests.Load())
	c.Wire.bytesOut.Add(branch.Wire.bytesOut.Load())
	c.Wire.stream.Count(int(branch.Wire.stream.Taken()))
	c.mu.Lock()
	if c.phase == phase.Idle {
		c.setPhase(phase.Idle, c.Age())
	}
	c.mu.Unlock()
	c.ResumeDrain()
}

// setPhase enters the next phase, unless the connection is done. The caller must hold mu.
func (c *Conn) setPhase(next phase.Phase, now time.Duration) {
	if c.phase != phase.Done {
		c.times.Add(c.phase, now-c.phaseStart, c.tran.open(), c.Pins.Any())
		c.phase, c.phaseStart = next, now
	}
}

// Go runs f on a goroutine that the node waits for. A panic in f ends only this session.
func (c *Conn) Go(f func()) {
	c.host.Serving.Add(1)
	go func() {
		defer c.host.Serving.Done()
		defer c.recoverPanic()
		f()
	}()
}

func (c *Conn) recoverPanic() {
	if v := recover(); v != nil {
		c.CloseAfterPanic(panics.Request, v)
	}
}

// CloseAfterPanic reports the result of recover, and closes the client and its backend. Call it in the
// deferred function.
func (c *Conn) CloseAfterPanic(site panics.Site, value any) {
	who := c.Client()
	c.host.Metrics.Panics.Report(site, panics.New(value), "bucket", who.Bucket, "user", who.User, "app", who.App)
	c.Close(bucket.Broken, fmt.Errorf("session: panic: %v", value))
}
