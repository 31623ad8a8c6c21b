package txpool

import (
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/statement"
)

// HOST_NAME() is fixed at a backend's login. A client that calls it therefore uses only
// backends with its own host name from then on. A transaction or a pin can keep a client on
// a shared backend at its first call. That request is refused, and all clients with the same login
// key then get their own host name in advance.

// hostName is a client's host name where it is not part of the login's key.
type hostName struct {
	name   string
	first  bool // a shared backend that is opened for the client logs in with it
	detect bool // the client gets backends with this name once it needs them
}

func hostNameOf(l *Login) hostName {
	if l.Match.HostName || l.Login7.HostName == "" {
		return hostName{}
	}
	return hostName{name: l.Login7.HostName, first: l.Match.FirstHost, detect: l.Match.DetectHost}
}

// maxHostNameUsers bounds hostNameUsers; the oldest entry is evicted.
const maxHostNameUsers = 4096

// hostNameUsers are the login keys of a bucket whose clients get their own host name in advance.
type hostNameUsers struct {
	keys atomic.Pointer[lru.Cache[backend.Key, struct{}]] // nil while there are none
}

func (u *hostNameUsers) has(k *backend.Key) bool {
	keys := u.keys.Load()
	return keys != nil && keys.Contains(*k)
}

// add reports whether the key is new.
func (u *hostNameUsers) add(k *backend.Key) bool {
	if u.keys.Load() == nil {
		keys, _ := lru.New[backend.Key, struct{}](maxHostNameUsers) // fails only for a size below 1
		u.keys.CompareAndSwap(nil, keys)
	}
	known, _ := u.keys.Load().ContainsOrAdd(*k, struct{}{})
	return !known
}

// nameHost sets the host name of a request for a backend.
func (p *Pool) nameHost(req *bucket.Request) {
	switch h := &p.login.host; {
	case p.ownHost:
		req.HostName, req.Key.HostName = h.name, h.name
	case h.first:
		req.HostName = h.name
	}
}

// detectHostName notes whether the client needs its own host name, by what is known of the
// request. A client that cannot move later needs the name if any code in its database does.
func (p *Pool) detectHostName(r *request, pins bool) {
	if p.ownHost || !p.login.host.detect {
		return
	}
	e := r.effects()
	p.ownHost = e&statement.UsesHostName != 0 || p.settings.hostNameUsers.has(&p.login.key) ||
		(pins || p.transacts(r, e)) && p.code.shelf != nil && p.code.shelf.Names().CallsHostName()
}

// lacksHostName reports whether a request with effects e would get another name than the client's.
func (p *Pool) lacksHostName(e statement.Effects) bool {
	return e&statement.UsesHostName != 0 && p.login.host.detect && p.onOtherHost()
}

// onOtherHost reports whether the client's backend lacks the client's host name.
func (p *Pool) onOtherHost() bool {
	return p.lease != nil && p.lease.Conn.Key.HostName != p.login.host.name
}

// requireHostName returns errPostponed if the request must move to a backend with the client's
// host name, and lostHostName if it must but cannot.
func (w preparation) requireHostName() error {
	p := w.p
	if p.detectHostName(w.r, w.r.known().Pins()); !p.ownHost || !p.onOtherHost() {
		return nil
	}
	if !p.core.Free() || p.conn.Lane().IsBeside() {
		if p.lacksHostName(w.r.effects()) && w.r.judged.want.Executes() {
			return lostHostName
		}
		return nil
	}
	return w.moveToOtherBackend()
}

// calledHostName is called after the client has run or sent code that calls HOST_NAME().
func (p *Pool) calledHostName() {
	if !p.login.host.detect {
		return
	}
	p.ownHost = true
	if k := &p.login.key; p.onOtherHost() && p.settings.hostNameUsers.add(k) {
		p.conn.Host().Log.Warn("HOST_NAME() was called on a shared connection; this application now gets connections with its own host name; set pool.match_host_name to prevent this",
			"bucket", p.conn.Bucket().ID, "user", k.User, "database", k.Database, "app", k.AppName)
	}
}
