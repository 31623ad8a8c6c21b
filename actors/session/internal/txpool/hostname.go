package txpool

import (
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/statement"
)

// The host name, application name and process id are fixed at a backend's login. A client that
// uses one of these values therefore gets only backends with its own value from then on. A
// transaction or a pin can keep a client on another backend at its first use. That request is
// refused, and all clients with the same login key then get their own value in advance.

// ownValues are a client's values that its login key does not guarantee.
type ownValues struct {
	host    string
	process uint32
	first   bool                  // a shared backend that is opened for the client logs in with host
	detect  statement.LoginValues // the client gets backends with these once it needs them
}

func ownValuesOf(l *Login) (o ownValues) {
	if !l.Match.HostName {
		o.host, o.first = l.Login7.HostName, l.Match.FirstHost
	}
	if l.Match.DetectHost && o.host != "" {
		o.detect |= statement.LoginHostName
	}
	if l.Match.DetectHost || l.Match.HostName {
		o.process = l.Login7.ClientPID
		o.detect |= statement.LoginProcessID
	}
	if l.Key.OtherApps {
		o.detect |= statement.LoginAppName
	}
	return o
}

// maxValueUsers bounds valueUsers; the least recently added entry is evicted.
const maxValueUsers = 4096

// valueUsers are the login keys of a bucket whose clients get their own values in advance.
type valueUsers struct {
	keys atomic.Pointer[lru.Cache[valueUser, struct{}]] // nil while there are none
}

type valueUser struct {
	key   backend.Key
	value statement.LoginValues // a single one
}

var sharedValues = [...]struct {
	value   statement.LoginValues
	warning string
}{
	{statement.LoginHostName, "HOST_NAME() was called on a shared connection; this application now gets connections with its own host name; set pool.match_host_name to prevent this"},
	{statement.LoginAppName, "APP_NAME() was called on a shared connection; this application now gets connections with its own application name; set pool.match_app_name to prevent this"},
	{statement.LoginProcessID, "HOST_ID() was called on a shared connection; this application now gets connections with its own process id"},
}

func (u *valueUsers) of(k *backend.Key) (used statement.LoginValues) {
	if keys := u.keys.Load(); keys != nil {
		for _, v := range sharedValues {
			if keys.Contains(valueUser{*k, v.value}) {
				used |= v.value
			}
		}
	}
	return used
}

// add reports whether the entry is new.
func (u *valueUsers) add(user valueUser) bool {
	if u.keys.Load() == nil {
		keys, _ := lru.New[valueUser, struct{}](maxValueUsers) // fails only for a size below 1
		u.keys.CompareAndSwap(nil, keys)
	}
	known, _ := u.keys.Load().ContainsOrAdd(user, struct{}{})
	return !known
}

// nameHost sets the client's own values in a request for a backend.
func (p *Pool) nameHost(req *bucket.Request) {
	switch o := &p.login.own; {
	case p.needs&statement.LoginHostName != 0:
		req.HostName, req.Key.HostName = o.host, o.host
	case o.first:
		req.HostName = o.host
	}
	if p.needs&statement.LoginProcessID != 0 {
		req.Key.ProcessID = p.login.own.process
	}
	req.OwnAppName = p.needs&statement.LoginAppName != 0
}

// detectHostName notes which of its own values the client needs, by what is known of the
// request. A client that cannot move later needs those that any code in its database uses.
func (p *Pool) detectHostName(r *request, pins bool) {
	detect := p.login.own.detect
	if p.needs == detect {
		return
	}
	v := r.known()
	used := v.LoginValues() | p.settings.valueUsers.of(&p.login.key)
	if pins || p.transacts(r, v.Effects) {
		used |= p.code.Names().LoginValues()
	}
	p.needs |= used & detect
}

// lacks returns those of the values for which the client's backend does not have the client's own.
func (p *Pool) lacks(used statement.LoginValues) statement.LoginValues {
	if used &= p.login.own.detect; used == 0 || p.lease == nil {
		return 0
	}
	has := &p.lease.Conn.Key
	if has.HostName == p.login.own.host {
		used &^= statement.LoginHostName
	}
	if has.AppName == p.login.key.AppName {
		used &^= statement.LoginAppName
	}
	if has.ProcessID == p.login.own.process {
		used &^= statement.LoginProcessID
	}
	return used
}

// requireHostName returns errPostponed if the request must move to a backend with the client's
// own values, and lostHostName if it must but cannot.
func (w preparation) requireHostName() error {
	p := w.p
	if p.detectHostName(w.r, w.r.known().Pins()); p.lacks(p.needs) == 0 {
		return nil
	}
	if !p.core.Free() || p.conn.Lane().IsBeside() {
		if p.lacks(w.r.known().LoginValues()) != 0 && w.r.judged.want.Executes() {
			return lostHostName
		}
		return nil
	}
	return w.moveToOtherBackend()
}

// usedLoginValues is called after the client has run or sent code that uses these values.
func (p *Pool) usedLoginValues(used statement.LoginValues) {
	p.needs |= used & p.login.own.detect
	lacked := p.lacks(used)
	for _, v := range sharedValues {
		if k := &p.login.key; lacked&v.value != 0 && p.settings.valueUsers.add(valueUser{*k, v.value}) {
			p.conn.Host().Log.Warn(v.warning, "bucket", p.conn.Bucket().ID, "user", k.User, "database", k.Database, "app", k.AppName)
		}
	}
}
