// Package loginvalues decides which clients need backends with their own host name, application
// name or process id, in transaction pooling. These values are fixed at a backend's login, so they
// cannot be restored.
//
// A client that uses such a value gets only backends with its own value from then on. A transaction
// or a pin can keep a client on another backend at its first use. That request is refused, and all
// clients with the same pool key then get their own value in advance.
package loginvalues

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// Own holds a client's login values that are not part of its pool key. It is immutable.
type Own struct {
	host      string
	process   uint32
	firstHost bool                  // a shared backend that is opened for the client logs in with its host name
	detect    statement.LoginValues // the values that the client's backends must match once it uses them
}

// Of returns the values of a login whose pool key was made with the matching rules m.
func Of(l *tds.Login7, key *backend.Key, m *backend.Match) (o Own) {
	if !m.HostName {
		o.host, o.firstHost = l.HostName, m.FirstHost
	}
	if m.DetectHost && o.host != "" {
		o.detect |= statement.LoginHostName
	}
	if m.DetectHost || m.HostName {
		o.process = l.ClientPID
		o.detect |= statement.LoginProcessID
	}
	if key.OtherApps {
		o.detect |= statement.LoginAppName
	}
	return o
}

// Detected returns the values among used for which the client gets matching backends.
func (o *Own) Detected(used statement.LoginValues) statement.LoginValues { return used & o.detect }

// Request fills in r so that the bucket grants a backend with the values in needs.
func (o *Own) Request(r *bucket.Request, needs statement.LoginValues) {
	switch {
	case needs&statement.LoginHostName != 0:
		r.HostName, r.Key.HostName = o.host, o.host
	case o.firstHost:
		r.HostName = o.host
	}
	if needs&statement.LoginProcessID != 0 {
		r.Key.ProcessID = o.process
	}
	r.OwnAppName = needs&statement.LoginAppName != 0
}

// Lacking returns the values among used in which a backend differs from the client. key is the
// client's pool key, and has is the backend's pool key.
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

// Users are the pool keys of a bucket whose clients get their own values in advance. The zero value
// is ready for concurrent use.
type Users struct {
	keys Habits[backend.Key, statement.LoginValues]
}

var warnings = [...]struct {
	value statement.LoginValues
	text  string
}{
	{statement.LoginHostName, "HOST_NAME() was called on a shared connection; this application now gets connections with its own host name; set pool.match_host_name to prevent this"},
	{statement.LoginAppName, "APP_NAME() was called on a shared connection; this application now gets connections with its own application name; set pool.match_app_name to prevent this"},
	{statement.LoginProcessID, "HOST_ID() was called on a shared connection; this application now gets connections with its own process id"},
}

// Of returns the values that the clients with a pool key get in advance.
func (u *Users) Of(k *backend.Key) statement.LoginValues { return u.keys.Of(*k) }

// Add records that a backend lacked its client's values. It returns a warning for each new one.
func (u *Users) Add(k *backend.Key, lacked statement.LoginValues) (warn []string) {
	added := lacked &^ u.keys.Add(*k, lacked)
	for _, w := range warnings {
		if added&w.value != 0 {
			warn = append(warn, w.text)
		}
	}
	return warn
}
