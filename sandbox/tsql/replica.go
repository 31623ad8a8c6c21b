package tsql

import (
	"slices"
	"strings"
	"sync/atomic"
)

// Replica is one of several servers that share an Engine, and so the same data.
// It must not be copied.
type Replica struct {
	ServerName string                   // @@SERVERNAME of its sessions
	ReadOnly   atomic.Bool              // applies to all databases but the system databases
	Secondary  atomic.Pointer[[]string] // further databases that are read-only
}

func (s *Session) serverName() string {
	if r := s.login.Replica; r != nil {
		return r.ServerName
	}
	return s.eng.opts.ServerName
}

// readOnly reports whether the session's server has a read-only copy of d.
func (s *Session) readOnly(d *database) bool {
	r := s.login.Replica
	if r == nil {
		return false
	}
	names := r.Secondary.Load()
	secondary := names != nil && slices.ContainsFunc(*names, func(name string) bool { return strings.EqualFold(name, d.name) })
	return secondary || r.ReadOnly.Load() && !IsSystemDatabase(d.name)
}

// IsSystemDatabase reports whether name is master, tempdb, model or msdb.
func IsSystemDatabase(name string) bool {
	return slices.Contains([]string{"master", "tempdb", "model", "msdb"}, strings.ToLower(name))
}
