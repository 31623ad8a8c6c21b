package client

import (
	"errors"
	"hash/crc32"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
	"unique"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Profile identifies a client and its bucket. Its methods take no lock.
//
// Address, IP, Client and Login are safe on any goroutine at any time. Other methods that read
// handshake data, such as Version, are only for goroutines that serve the client, after Conn.Serve.
// From then on, that data does not change.
type Profile struct {
	host       *Host
	owner      Owner
	acceptedAt time.Time
	socket     net.Conn // the raw connection, below TLS and MARS

	bucket atomic.Pointer[Bucket]
	terms  atomic.Pointer[cachedTerms]

	packetSize int32       // the packet size; final when the login is accepted
	greeted    atomic.Bool // set once the hello field is final; until then that field is zero
	hello      handshake
}

// handshake holds the results of the client's handshake.
type handshake struct {
	from *net.TCPAddr // the client's address as a load balancer reported it; nil if none did
	lane *mars.Lane   // nil without MARS

	user, database, app, host string

	names    unique.Handle[sharedNames] // interned, because most clients have the same names
	process  uint32                     // identifies the client's process; see processOf
	version  tds.Version
	quirks   driver.Quirks
	security resident.Security
	readOnly bool
	asksMARS bool
	hasLogin bool // the LOGIN7 has arrived
}

// sharedNames are the names of a login that many clients have in common.
type sharedNames struct{ server, userAlias string }

var noHandshake handshake

func (h *handshake) userAlias() string {
	if !h.hasLogin {
		return ""
	}
	return h.names.Value().userAlias
}

func (h *handshake) serverName() string {
	if !h.hasLogin {
		return ""
	}
	return h.names.Value().server
}

// Greeting is the outcome of a client's handshake, which may have failed.
type Greeting struct {
	Login    *tds.Login7  // nil if none arrived
	From     *net.TCPAddr // the client's address, if a load balancer reported it
	Stream   net.Conn     // carries the packets after the login; nil means the socket itself
	Lane     *mars.Lane   // nil unless the client was granted MARS
	AsksMARS bool
	Security resident.Security
}

func (p *Profile) recordHandshake(g Greeting) {
	if l := g.Login; l != nil {
		version, _ := l.Version.Normalize() // the handshake has already validated the version
		p.hello = handshake{
			user: l.UserName, database: l.Database, app: l.AppName, host: l.HostName, names: unique.Make(sharedNames{l.ServerName, l.UserAlias}),
			process: processOf(l), version: version.Tokens(), quirks: driver.For(l), readOnly: l.ReadOnly(), hasLogin: true,
		}
	}
	p.hello.from = g.From
	p.hello.security = g.Security
	p.hello.lane = g.Lane
	p.hello.asksMARS = g.AsksMARS
	p.greeted.Store(true)
}

// loadHandshake returns the handshake data, or empty data if the handshake has not finished yet.
func (p *Profile) loadHandshake() *handshake {
	if p.greeted.Load() {
		return &p.hello
	}
	return &noHandshake
}

// processOf identifies the process that sent a login. Some drivers send no process id.
func processOf(l *tds.Login7) uint32 {
	return max(crc32.Update(l.ClientPID, crc32.IEEETable, []byte(l.HostName+"\x00"+l.AppName)), 1)
}

// Host returns the state that all of the node's connections share.
func (p *Profile) Host() *Host { return p.host }

// Owner returns the connection's actor.
func (p *Profile) Owner() Owner { return p.owner }

// Version returns the TDS version that determines the layout of tokens.
func (p *Profile) Version() tds.Version { return p.hello.version }

// PacketSize returns the largest packet that the client accepts, in bytes.
func (p *Profile) PacketSize() int { return int(p.packetSize) }

// Quirks returns how the client's driver differs from others.
func (p *Profile) Quirks() driver.Quirks { return p.hello.quirks }

// Security returns how the client has connected.
func (p *Profile) Security() resident.Security { return p.loadHandshake().security }

// Lane returns the MARS lane that carries this connection's requests. It is nil
// without MARS, and its methods accept a nil receiver.
func (p *Profile) Lane() *mars.Lane { return p.hello.lane }

// Now is time.Now with one clock read instead of two. It is called several times per request.
func (p *Profile) Now() time.Time { return p.acceptedAt.Add(p.Age()) }

// Born returns when the connection was accepted.
func (p *Profile) Born() time.Time { return p.acceptedAt }

// Age returns the time since the connection was accepted.
func (p *Profile) Age() time.Duration { return time.Since(p.acceptedAt) }

// Route records the bucket that serves the client.
func (p *Profile) Route(b *Bucket) {
	who, _ := p.Login()
	p.host.reportNames(who)
	p.bucket.Store(b)
	p.terms.Store(nil)
}

// Bucket returns the bucket that serves the client, nil before its login is routed. It changes
// only while the client has no backend.
func (p *Profile) Bucket() *Bucket { return p.bucket.Load() }

func (p *Profile) bucketID() string {
	if b := p.Bucket(); b != nil {
		return b.ID
	}
	return ""
}

// Address returns the client's own address, even if a load balancer connected for it.
func (p *Profile) Address() net.Addr {
	if from := p.loadHandshake().from; from != nil {
		return from
	}
	return p.socket.RemoteAddr()
}

// parsedIP is like IP, but usually does not allocate. A pause needs it for every client.
func (p *Profile) parsedIP() netip.Addr {
	if a, ok := p.Address().(*net.TCPAddr); ok {
		ip, _ := netip.AddrFromSlice(a.IP)
		return ip.Unmap()
	}
	ip, _ := netip.ParseAddr(p.IP())
	return ip
}

// IP returns the client's address without its port.
func (p *Profile) IP() string {
	switch a := p.Address().(type) {
	case *net.TCPAddr:
		return a.IP.String()
	case nil:
		return ""
	default:
		return a.String()
	}
}

// Login describes the client, leaving Bucket and Address empty. ok is false until
// its LOGIN7 has arrived.
func (p *Profile) Login() (who Client, ok bool) {
	h := p.loadHandshake()
	if !h.hasLogin {
		return who, false
	}
	return Client{User: h.user, UserAlias: h.userAlias(), Database: h.database, App: h.app, Server: h.names.Value().server, ReadOnly: h.readOnly}, true
}

// Client describes the client, leaving Address empty. The whole result is empty
// until the login is routed.
func (p *Profile) Client() (who Client) {
	if b := p.Bucket(); b != nil {
		who, _ = p.Login()
		who.Bucket = b.ID
	}
	return who
}

// Terms returns the client's current limits, nil if there are none.
func (p *Profile) Terms() *Terms {
	of, generation := p.host.Terms()
	if of == nil {
		return nil
	}
	cached := p.terms.Load()
	if cached == nil || cached.generation != generation {
		who := p.Client()
		who.Address = p.IP()
		cached = &cachedTerms{of(who), generation}
		p.terms.Store(cached)
	}
	return &cached.Terms
}

// Charge fills in r's client process, and the tenant and user whose limits apply to r.
func (p *Profile) Charge(r *bucket.Request) {
	r.Process = p.hello.process
	if t := p.Terms(); t != nil {
		r.Tenant = t.Tenant
		r.User = t.User
		r.Limits = account{p}
	}
}

// Error returns a Sluice error that names the node and the client's bucket.
func (p *Profile) Error(cause refusal.Cause, err error, detail string) *refusal.Error {
	return &refusal.Error{Cause: cause, Bucket: p.bucketID(), Node: p.host.Node, Err: err, Detail: detail}
}

// Unreachable returns the error for a bucket whose governor did not accept a message.
func (p *Profile) Unreachable(err error) *refusal.Error {
	if errors.Is(err, actor.ErrStopped) {
		return p.Error(refusal.BucketRemoved, nil, "")
	}
	return p.Error(refusal.Overloaded, nil, "")
}

// Loss returns the error for a backend that is gone: its connection broke, or the bucket lost
// the slot. The lease may be nil.
func (p *Profile) Loss(l *bucket.Lease, err error) *refusal.Error {
	if l != nil && l.Lost() {
		return p.Error(refusal.SlotLost, err, "")
	}
	return p.Error(refusal.BackendLost, err, "")
}
