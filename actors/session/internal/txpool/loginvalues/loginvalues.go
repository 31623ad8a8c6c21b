// Package loginvalues decides which clients need backends with their own host name, application
// name or process id, in transaction pooling. These values are fixed at a backend's login, so they
// cannot be restored.
//
// A client that uses such a value gets only backends that match it from then on. If a transaction
// or pin keeps the client on a mismatched backend at the first use, that request is refused. All
// clients with the same pool key then get matching backends from the start.
package loginvalues

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Own holds a client's host name and process id, where its pool key omits them. It also records
// which login values must match on a backend once the client reads them. It is immutable.
type Own struct {
	host              string
	process           uint32
	opensWithHostName bool                  // a shared backend opened for this client logs in with the client's host name
	detect            statement.LoginValues // the values that the client's backends must match once it uses them
}

// Of returns the values of a login whose pool key was made with the matching rules m.
func Of(l *tds.Login7, key *backend.Key, m *backend.Match) (o Own) {
	o.process = l.ClientPID
	if !m.HostName {
		o.host, o.opensWithHostName = l.HostName, m.FirstHost
	}
	if m.DetectHost && o.host != "" {
		o.detect |= statement.LoginHostName
	}
	if m.DetectHost || m.HostName {
		o.detect |= statement.LoginProcessID
	}
	if key.OtherApps {
		o.detect |= statement.LoginAppName
	}
	return o
}

// ProcessID returns the client's process id.
func (o *Own) ProcessID() uint32 { return o.process }

// Detected filters the login values that a request uses. It keeps those that require a backend
// which logged in with the client's own value.
func (o *Own) Detected(used statement.LoginValues) statement.LoginValues { return used & o.detect }

// Request fills in r so that the bucket grants a backend with the values in needs.
func (o *Own) Request(r *bucket.Request, needs statement.LoginValues) {
	switch {
	case needs&statement.LoginHostName != 0:
		r.HostName, r.Key.HostName = o.host, o.host
	case o.opensWithHostName:
		r.HostName = o.host
	}
	if needs&statement.LoginProcessID != 0 {
		r.Key.ProcessID = o.process
	}
	r.OwnAppName = needs&statement.LoginAppName != 0
}

// Lacking returns the subset of the given values that differ between a client and a backend. The
// second and third arguments are the pool keys of the client and the backend.
func (o *Own) Lacking(used statement.LoginValues, key, has *backend.Key) statement.LoginValues {
	if used &= o.detect; used == 0 {
		return 0
	}
	if has.HostName == o.host {
		used &^= statement.LoginHostName
	}
	if has.AppName == key.AppName {
		used &^= statement.LoginAppName
	}
	if has.ProcessID == o.process {
		used &^= statement.LoginProcessID
	}
	return used
}

// Users remembers, for each pool key of a bucket, which login values a client has read on a backend
// that did not match. All clients with that key then get backends that match in those values. The
// zero value is ready for concurrent use.
type Users struct {
	keys Habits[backend.Key, statement.LoginValues]
}

// Group returns the key under which the habits of clients with pool key k are stored. It omits the holder of
// their credentials, which a reload or a new login may replace.
func Group(k *backend.Key) backend.Key {
	group := *k
	group.Holder = nil
	return group
}

var warnings = [...]struct {
	value statement.LoginValues
	text  string
}{
	{statement.LoginHostName, "HOST_NAME() was called on a shared connection; this application now gets connections with its own host name; set pool.match_host_name to prevent this"},
	{statement.LoginAppName, "APP_NAME() was called on a shared connection; this application now gets connections with its own application name; set pool.match_app_name to prevent this"},
	{statement.LoginProcessID, "HOST_ID() was called on a shared connection; this application now gets connections with its own process id"},
}

// Of returns the login values that backends must always match for clients with pool key k.
func (u *Users) Of(k *backend.Key) statement.LoginValues { return u.keys.Of(Group(k)) }

// Add records that a backend did not match these login values of its client. It returns a warning
// for each value that was not recorded before.
func (u *Users) Add(k *backend.Key, lacked statement.LoginValues) (warn []string) {
	added := lacked &^ u.keys.Add(Group(k), lacked)
	for _, w := range warnings {
		if added&w.value != 0 {
			warn = append(warn, w.text)
		}
	}
	return warn
}
