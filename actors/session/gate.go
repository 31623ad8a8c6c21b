package session

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// gateState is a snapshot of the routing and the pauses. Each change starts a new epoch.
// Clients keep only the epoch's number, so that they do not keep an old mapping in memory.
type gateState struct {
	epoch      uint32
	routing    *Routing
	pauses     gate.Set
	homes      Homes                   // the recorded buckets of moved tenants; nil if no move is recorded
	misrouted  map[resident.Names]bool // login names whose clients wait as if paused; see Server.HoldResidents
	heldLeases map[string]bool         // by bucket id; see Server.HoldLeases
	// lapsed reports whether the node may have been excluded from its fleet. It is
	// nil without a fleet; see Server.WatchMembership.
	lapsed func() bool
	// serving reports whether the node has slots. It is set only while the node may
	// not know all pauses; see Server.DoubtPauses.
	serving func() bool
	changed chan struct{} // closed when the pauses field or the serving field is replaced
}

type gateStates struct {
	mu      sync.Mutex // serializes writers
	current atomic.Pointer[gateState]

	stranded strandedLog
}

// serverGate adapts a Server to client.Gate and txpool.Router.
type serverGate Server

func (g *serverGate) state() *gateState {
	if st := g.gate.current.Load(); st != nil && st.routing == g.Routing.Load() {
		return st
	}
	return g.advance(nil)
}

// advance brings the gateState up to date with the routing, and returns it. If change is not nil,
// advance also applies that function to the state and wakes the paused clients. Either kind of
// update starts a new epoch.
func (g *serverGate) advance(change func(*gateState)) *gateState {
	g.gate.mu.Lock()
	defer g.gate.mu.Unlock()
	next, routing := gateState{changed: make(chan struct{})}, g.Routing.Load()
	if old := g.gate.current.Load(); old != nil {
		if old.routing == routing && change == nil {
			return old
		}
		next = *old
	}
	next.epoch, next.routing = max(next.epoch+1, 1), routing
	if change != nil {
		defer close(next.changed)
		next.changed = make(chan struct{})
		change(&next)
	}
	g.gate.current.Store(&next)
	return &next
}

// checkedState first checks that the node is still in its fleet, which may start a
// new epoch, and then returns the current state.
func (g *serverGate) checkedState() (st *gateState, lapsed bool) {
	if st = g.state(); st.lapsed != nil && st.lapsed() {
		return g.state(), true
	}
	return st, false
}

// Epoch implements client.Gate.
func (g *serverGate) Epoch() uint32 {
	st, _ := g.checkedState()
	return st.epoch
}

// routedLogin returns the fields of a client's login that routes are matched with.
func routedLogin(who Client) *tds.Login7 {
	l := &tds.Login7{UserName: who.User, UserAlias: who.UserAlias, Database: who.Database, AppName: who.App, ServerName: who.Server}
	if who.ReadOnly {
		l.TypeFlags = tds.LoginReadOnlyIntent
	}
	return l
}

// mapping returns a function that routes the client's login as if it named another database.
func (r *Routing) mapping(who Client) gate.Mapping {
	l := routedLogin(who)
	return func(database string) string {
		l.Database = database
		if b := r.Buckets[r.Route(l)]; b != nil {
			return b.ID
		}
		return ""
	}
}

// Local implements client.Gate.
func (g *serverGate) Local(c *client.Profile, database string) bool {
	who := c.Client()
	return g.Routing.Load().mapping(who)(database) == who.Bucket
}

// defaultPauseWait bounds the wait of a client whose login has no bucket at the moment.
const defaultPauseWait = 30 * time.Second

// Check implements client.Gate. A client whose login has no route any more stays
// on its current bucket.
func (g *serverGate) Check(c *client.Profile, subject gate.Client, lease usage.Lease) client.Verdict {
	st, lapsed := g.checkedState()
	who := c.Client()
	standing := st.routing.standingOf(who.Bucket, lease)
	r, v := st.routing, client.Verdict{Epoch: st.epoch, Pause: st.waitReason(&subject), Lapsed: lapsed}
	if v.Pause == "" {
		v.Pause = cmp.Or(g.gate.stranded.check(st, who), st.misroutedReason(who, subject.Others...), st.leaseWaitReason(who.Bucket, lease, standing))
	}
	switch {
	case v.Pause != "", st.serving == nil:
	case st.serving() || !lease.Asked.IsZero():
		v.Pause = pausesUnknown
		v.Presumed = true
	default: // the node has no slots, so the request will queue; epoch 0 forces another check afterwards
		v.Epoch = 0
	}
	if v.Pause != "" {
		v.Changed, v.Wait = st.changed, defaultPauseWait
		if b := r.Buckets[who.Bucket]; b != nil {
			v.Wait = b.PauseWait
		}
	}
	if who.Bucket == "" { // the login has not been routed yet
		return v
	}
	at, server := who.Bucket, r.serverOf(c, lease)
	if to := r.mapping(who)(who.Database); to != "" && to != at {
		v.Moved, v.To = fmt.Sprintf("the login for database %q is now routed to bucket %s", who.Database, to), to
		v.SameServer = server != "" && server == r.Buckets[to].Server
		at, server = to, r.Buckets[to].Server
	}
	for _, place := range subject.Others {
		if moved := st.describeIfElsewhere(place, who, at, server); moved != "" {
			v.Moved = moved
			v.To = ""
			v.SameServer = false
		}
	}
	if v.Moved == "" && standing == backend.FormerServer {
		v.Moved = "bucket " + who.Bucket + " now has another server"
	}
	return v
}

// CheckPlace implements client.Gate.
func (g *serverGate) CheckPlace(c *client.Profile, place gate.Place, lease usage.Lease) (v client.Verdict) {
	st, who := g.state(), c.Client()
	v.Pause = st.waitReason(&gate.Client{Database: place.Name})
	v.Moved = st.describeIfElsewhere(place, who, who.Bucket, st.routing.serverOf(c, lease))
	return v
}

// describeIfElsewhere returns a text such as `database "a" is on bucket b` if the routes or the
// record of moves place a database on another server. Otherwise it returns "".
func (st *gateState) describeIfElsewhere(place gate.Place, who Client, bucket, server string) string {
	r, l := st.routing, routedLogin(who)
	l.Database = place.Name
	home, recorded := st.home(Pause{Kind: PauseDatabase, Name: place.Name})
	e := gate.Evidence{Recorded: recorded, Placed: r.Placed != nil && r.Placed(l)}
	if to, moved := place.Elsewhere(r.mapping(who), bucket, e); moved && (server == "" || server != r.Buckets[to].Server) {
		return fmt.Sprintf("database %q is on bucket %s", place.Name, to)
	}
	who.Database = place.Name
	if recorded && !place.System() && r.isFormerHome(bucket, who, home) {
		return fmt.Sprintf("database %q is on bucket %s", place.Name, home.Bucket)
	}
	return ""
}

// Destination implements txpool.Router. It repeats the checks of a login that depend on the bucket.
func (g *serverGate) Destination(c *client.Conn, id string, stored *tds.Login7) (txpool.Destination, *refusal.Error) {
	r, who := g.Routing.Load(), c.Client()
	cannot := func(why string) (txpool.Destination, *refusal.Error) {
		return txpool.Destination{}, &refusal.Error{Cause: refusal.Moved, Detail: why}
	}
	b := r.Buckets[id]
	if b == nil {
		return cannot("that bucket has been removed")
	}
	if b.Disabled != nil && b.Disabled.Load() {
		return txpool.Destination{}, &refusal.Error{Cause: refusal.Paused, Bucket: id, Detail: "an operator has disabled the bucket for new clients"}
	}
	to := txpool.Destination{Bucket: b.forClients(), Settings: r.poolingSettings(who, b)}
	if to.Settings == nil {
		return cannot("that bucket uses session pooling")
	}
	if had := c.Terms(); had != nil && r.Terms != nil {
		there := who
		there.Bucket, there.Address = id, c.IP()
		if t := r.Terms(there); t.Forbidden || t.Certificate != "" && t.Certificate != had.Certificate {
			return cannot("the user is not allowed to access that bucket")
		}
	}
	var mapped *credential.Identity
	if own := g.identified.of(c); own != nil && own.mapped != nil {
		mapped = own.mapped
	} else if own != nil {
		if r.Mapping.On {
			return cannot("the user is not allowed to access that bucket")
		}
		from := own.holder.Load()
		if to.Credential, to.Digest = from.Newest(time.Now()); to.Credential == nil {
			return txpool.Destination{}, &refusal.Error{Cause: refusal.CredentialExpired}
		}
		to.Holder = g.holders.Of(id, from.Identity())
		if g.Recovery != nil {
			to.Recovery = (*Server)(g).identityRecovery(id, from.Identity(), who.Database)
		}
		return to, nil
	}
	configured, allowed := login.Remap(&r.Mapping, who.User, mapped, stored, b.target())
	// The client may have logged in under auth.mode "mapped" before a reload changed the mode. Its
	// stored login then has the mapped server credentials, which the client may no longer use.
	if !allowed || !r.Mapping.On && (stored.UserName != who.User || mapped != nil) {
		return cannot("the user is not allowed to access that bucket")
	}
	to.Digest = g.Credentials.Digest(id, stored.UserName, stored.Password)
	to.Holder = configured
	if configured != nil {
		to.Credential, to.Digest = configured.Newest(time.Now())
	}
	switch {
	case g.Recovery == nil:
	case mapped != nil:
		to.Recovery = (*Server)(g).identityRecovery(id, *mapped, who.Database)
	case !r.Mapping.On: // the keys need the client's own password, which mapped mode does not store
		to.Recovery = g.Recovery.Bind(recovery.Login{Bucket: id, User: who.User, Password: stored.Password, Database: who.Database})
	}
	return to, nil
}

// Moved implements txpool.Router.
func (g *serverGate) Moved(c *client.Conn) {
	(*Server)(g).setTimeouts(c)
	(*Server)(g).noteUnconverted(c)
	if own := g.identified.of(c); own != nil && own.mapped == nil {
		own.holder.Store(g.holders.Of(c.Bucket().ID, own.holder.Load().Identity()))
	}
}

// delayPausedLogin makes a login wait if a pause applies to it. It is routed afterwards.
func (s *Session) delayPausedLogin(m *loginReceived) bool {
	g := (*serverGate)(s.srv)
	st := g.state()
	if st.pauses.Empty() && st.homes == nil && st.serving == nil {
		return false
	}
	v := g.Check(&s.conn.Profile, s.conn.Pass.Subject(), usage.Lease{})
	if v.Pause == "" {
		return false
	}
	b := st.routing.Buckets[st.routing.Route(m.login)]
	if b != nil {
		v.Wait = b.LoginPauseWait
	}
	s.conn.Go(func() {
		if b != nil && s.conn.Bucket() == nil { // AwaitResume counts only a client that has a bucket
			defer b.Metrics.CountPausedWait()()
		}
		var refused *refusal.Error
		if _, err := s.conn.AwaitResume(&v, s.conn.Born(), func() *wait.Extension { return new(wait.Extension) }, nil); err == nil || errors.As(err, &refused) {
			s.tell(loginResumed{m, refused}, err)
		}
	})
	return true
}
