package sandbox

import (
	"fmt"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// Role is a server's role for its user databases in an availability group or a
// mirroring session. The error numbers are those of Microsoft's error catalogue.
type Role int32

// The roles.
const (
	RolePrimary   Role = iota // accepts logins and writes
	RoleSecondary             // a readable secondary: writes fail with error 3906
	RoleResolving             // a failover is in progress: logins fail with error 983
	RoleMirror                // logins fail with errors 954 and 4060
)

// SetRole changes the server's role. A role that refuses logins also kills all
// sessions. On a secondary they continue, but cannot write.
func (s *Server) SetRole(r Role) {
	if r == RoleResolving || r == RoleMirror {
		s.role.Store(int32(r))
		s.KillAll()
	}
	s.replica.ReadOnly.Store(r != RolePrimary)
	s.role.Store(int32(r))
}

// SetSecondary makes the server a readable secondary for the given databases only.
func (s *Server) SetSecondary(databases ...string) { s.replica.Secondary.Store(&databases) }

// SetPartner sets the mirroring partner that logins and resets announce in ENVCHANGE 13, as
// host or host,port.
func (s *Server) SetPartner(name string) { s.partner.Store(&name) }

func (s *Server) appendPartner(b []byte) []byte {
	if name := s.partner.Load(); name != nil {
		return tds.EnvChange{Type: tds.EnvMirrorPartner, New: *name}.Append(b)
	}
	return b
}

// checkRole refuses a login to a database that is unavailable in the server's role.
func (a *loginResponder) checkRole() error {
	database := a.login.Database
	if tsql.IsSystemDatabase(database) {
		return nil
	}
	switch Role(a.conn.srv.role.Load()) {
	case RoleResolving:
		return a.fail(983, 14, fmt.Sprintf("Unable to access availability database '%s' because the database replica is not in the PRIMARY or SECONDARY role.", database))
	case RoleMirror:
		b := a.message(nil, 954, 14, fmt.Sprintf("The database \"%s\" cannot be opened. It is acting as a mirror database.", database))
		return a.sendFailure(a.message(b, 4060, 11, fmt.Sprintf("Cannot open database \"%s\" requested by the login. The login failed.", database)))
	}
	return nil
}

// replicaSPIDs is the offset between the session IDs of a replica and those of its
// primary. They must differ, because the shared engine identifies sessions by ID.
const replicaSPIDs = 500

// sharedEngine wraps an engine that another server owns, so its Close does nothing.
type sharedEngine struct{ Engine }

func (sharedEngine) Close() error { return nil }
