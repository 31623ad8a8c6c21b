package bucket

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket/logins"
)

// A logon trigger may refuse a computer, but sees only the node's name on a shared connection. So each computer logs in
// under its own name first, and again after Settings.ReverifyAfter, just as each application name does.

// LogonCheck asks for such a login. The zero value asks for none.
type LogonCheck struct {
	HostName string // the client's
	Triggers string // the version of the server's logon triggers
}

// logonID identifies the server's acceptance of r's computer.
func (r *Request) logonID() logins.ID {
	id := r.loginID()
	id.Key.HostName = r.Logon.HostName + "\x00" + r.Logon.Triggers
	return id
}

// awaitsLogonCheck reports whether the logon triggers have yet to accept r's computer.
func (s *state) awaitsLogonCheck(r *Request, now time.Time) bool {
	return r.Logon.HostName != "" && !s.logins.Proven(r.logonID(), now)
}

// chooseLoginHost makes r log in under its client's host name if that needs a check.
func (s *state) chooseLoginHost(r *Request) {
	if s.awaitsLogonCheck(r, s.now) {
		r.HostName, r.Key.HostName = r.Logon.HostName, r.Logon.HostName
	}
}

// checksLogon reports whether chooseLoginHost has changed r.
func (r *Request) checksLogon() bool { return r.Logon.HostName != "" && r.HostName != "" }
