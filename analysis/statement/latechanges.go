package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// LateChanges returns those databases and logins from Affected that must have no idle connection at any time during the
// request. The statement that changes them may run at any time, because it follows work of unknown duration, and it
// does not wait for other sessions to end.
func LateChanges(typ tds.PacketType, payload []byte, whole bool, v tds.Version) (databases, logins []string) {
	late := databasesIn(typ, payload, whole, v).changedAfterSlowWork
	return sorted(late.exclusive), late.logins.outdated()
}

// firstSlowToken returns the index of the first token that starts work of unknown duration. The result is
// len(toks) if there is none, and -1 if the statements may run in another order.
func firstSlowToken(toks []token) int {
	if slices.ContainsFunc(toks, func(t token) bool { return t.isWord("GOTO") }) {
		return -1
	}
	if len(toks) > 0 && toks[0].isName() && !toks[0].isWord("USE", "SET", "DECLARE", "PRINT", "IF", "BEGIN", "SELECT", "CREATE", "ALTER", "DROP") {
		return 0 // possibly a procedure call without EXEC
	}
	for i := range toks {
		if mayTakeLong(toks[i:]) {
			return i
		}
	}
	return len(toks)
}

// mayTakeLong reports whether toks starts with work of unknown duration. The usual preamble of a script counts as fast:
// setting options, reading the catalog and changing principals.
func mayTakeLong(toks []token) bool {
	is := func(i int, words ...string) bool { return i < len(toks) && toks[i].isWord(words...) }
	switch {
	case is(0, "FROM", "JOIN"):
		return !is(1, "SYS") && !is(3, "SYS")
	case is(0, "ALTER") && is(1, "DATABASE"):
		return !hasNoWaitClause(toks[2:])
	case is(0, "CREATE", "ALTER", "DROP"):
		return !is(1, "LOGIN", "USER", "ROLE")
	case toks[0].is('.'): // a user-defined function
		return len(toks) > 2 && toks[2].is('(')
	}
	return is(0, "WAITFOR", "WHILE", "EXEC", "EXECUTE", "CALL", "INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "OPEN", "FETCH",
		"BACKUP", "RESTORE", "DBCC", "CHECKPOINT", "RECONFIGURE", "COMMIT", "ROLLBACK", "TRIGGER")
}

// hasNoWaitClause reports whether an ALTER DATABASE has the clause NO_WAIT. toks starts at the name.
func hasNoWaitClause(toks []token) bool {
	end := slices.IndexFunc(toks, func(t token) bool { return t.is(';') || t.isWord("NO_WAIT", "ALTER") })
	return end >= 0 && toks[end].isWord("NO_WAIT")
}

// toleratesSessions reports whether an ALTER DATABASE waits for other sessions, disconnects them, or
// needs no exclusive access. toks starts at the name.
func toleratesSessions(toks []token) bool {
	return len(toks) > 2 && (toks[1].isWord("SET") && !hasNoWaitClause(toks) || toks[2].isWord("FILE", "LOG"))
}

// startsWithDynamicSQL reports whether toks starts with EXEC (...) or EXEC sp_executesql.
func startsWithDynamicSQL(toks []token) bool {
	if len(toks) < 2 || toks[0].kw != kwExec {
		return false
	}
	c, ok := parseCall(toks[1:])
	return ok && (c.proc == nil || c.isExecuteSQL())
}
