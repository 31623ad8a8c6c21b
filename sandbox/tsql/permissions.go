package tsql

import "strings"

// MasterAccess is what a login may do in master.
type MasterAccess int

// Levels of access to master.
const (
	// MasterFull is the same access as in any other database.
	MasterFull MasterAccess = iota
	// MasterGuest is that of an ordinary login on SQL Server: the catalog views work,
	// but list no user objects, and HAS_PERMS_BY_NAME reports no permission.
	MasterGuest
	// MasterDenied makes any reference to master fail with error 916.
	MasterDenied
)

func (s *Session) access(d *database) MasterAccess {
	if d.name == "master" {
		return s.login.Master
	}
	return MasterFull
}

func (s *Session) checkAccess(d *database) error {
	if s.access(d) == MasterDenied {
		return abortf(916, `The server principal "%s" is not able to access the database "%s" under the current security context.`, s.login.User, d.name).class(14)
	}
	return nil
}

// checkReference refuses a name in a database that the session cannot reach.
func (s *Session) checkReference(n tableName) error {
	d := s.database(n.db)
	switch {
	case d == s.db || d == s.eng.tempdb:
		return nil
	case s.eng.opts.Product == AzureSQL:
		return abortf(40515, "Reference to database and/or server name in '%s' is not supported in this version of SQL Server.", n.full()).class(15)
	case d == nil:
		return nil
	}
	return s.checkAccess(d)
}

func (s *Session) seesDefinitions(d *database) bool {
	return !s.login.ExecuteOnly && s.access(d) == MasterFull
}

// eachVisible calls f for the objects of the current database that catalog views list.
func (s *Session) eachVisible(f func(o any)) {
	if s.access(s.db) != MasterFull {
		return
	}
	s.eng.cat.each(s.db, func(o any) {
		switch o.(type) {
		case *table, *view, *trigger:
			if s.login.HideTables {
				return
			}
		}
		f(o)
	})
}

func hasDBAccess(x *ectx, v []Value, _ []typ) (Value, error) {
	d := x.s.eng.cat.db(str(v[0]))
	switch {
	case d == nil:
		return nil, nil
	case x.s.access(d) == MasterDenied:
		return int64(0), nil
	}
	return int64(1), nil
}

func hasPermsByName(x *ectx, v []Value, _ []typ) (Value, error) {
	d := x.s.db
	if parts := nameParts(str(v[0])); strings.EqualFold(str(v[1]), "DATABASE") && len(parts) == 1 {
		if named := x.s.database(parts[0]); named != nil {
			d = named
		}
	}
	limited := x.s.login.ExecuteOnly || x.s.login.HideTables
	if x.s.access(d) != MasterFull || limited && !strings.EqualFold(str(v[2]), "EXECUTE") {
		return int64(0), nil
	}
	return int64(1), nil
}
