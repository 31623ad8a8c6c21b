// Package loginvalues compares a client's host name, application name and process id with those of a backend, in
// transaction pooling. These values are fixed at a backend's login, so they cannot be restored. Package clientstate
// decides when a client needs its own.
package loginvalues

import (
	"cmp"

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
	if m.DetectHost && !m.HostName {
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

// HostKey returns the host name in the pool key of a backend with the client's own.
func (o *Own) HostKey() string { return cmp.Or(o.host, bucket.EmptyHostName) }

// Names returns the names that a shared backend may lack. key is the client's pool key.
func (o *Own) Names(key *backend.Key) statement.OwnNames {
	return statement.OwnNames{Host: o.host, App: key.AppName, Of: o.detect & statement.LoginNames}
}

// Detected filters the login values that a request uses. It keeps those that require a backend
// which logged in with the client's own value.
func (o *Own) Detected(used statement.LoginValues) statement.LoginValues { return used & o.detect }

// Request fills in r so that the bucket grants a backend with the values in needs.
func (o *Own) Request(r *bucket.Request, needs statement.LoginValues) {
	switch {
	case needs&statement.LoginHostName != 0:
		r.HostName, r.Key.HostName = o.HostKey(), o.HostKey()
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
	if has.HostName == o.HostKey() {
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

var warnings = [...]struct {
	value statement.LoginValues
	text  string
}{
	{statement.LoginHostName, "HOST_NAME() was called on a shared connection; this application now gets connections with its own host name; set pool.match_host_name to prevent this"},
	{statement.LoginAppName, "APP_NAME() was called on a shared connection; this application now gets connections with its own application name; set pool.match_app_name to prevent this"},
	{statement.LoginProcessID, "HOST_ID() was called on a shared connection; this application now gets connections with its own process id"},
}

// Warnings returns what to log when an application is first seen to read these values on a backend that lacks them.
func Warnings(lacked statement.LoginValues) (texts []string) {
	for _, w := range warnings {
		if lacked&w.value != 0 {
			texts = append(texts, w.text)
		}
	}
	return texts
}
