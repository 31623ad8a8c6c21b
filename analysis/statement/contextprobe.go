package statement

import (
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// errReadOnlyKey is SQL Server's error for setting a read-only key of the session context.
const errReadOnlyKey = 15664

// readOnlyProbe returns statements that select a session context key's value, try to set
// the key to that value, and select the error number, or 0. No built-in function shows
// whether a key is read-only. n makes the variable names unique in the batch.
func readOnlyProbe(key string, n int) string {
	k, v, e := sqlquote.Unicode(key), "@v"+itoa(int64(n)), "@e"+itoa(int64(n))
	return "SELECT SESSION_CONTEXT(" + k + ") " +
		"DECLARE " + v + " sql_variant = SESSION_CONTEXT(" + k + "), " + e + " int = 0 " +
		"BEGIN TRY EXEC sys.sp_set_session_context " + k + ", " + v + " END TRY " +
		"BEGIN CATCH SET " + e + " = ERROR_NUMBER() END CATCH SELECT " + e
}

// resultColumns is the number of values that ContextQuestion selects for the pin.
func (p *Pin) resultColumns() int {
	switch p.Reason {
	case SessionContextReadOnly:
		return 3
	case SessionContext:
		return 2
	}
	return 1
}

// storeProbedKey stores a session context key from the results of readOnlyProbe. It returns
// false if the key cannot be restored.
func (s *Settings) storeProbedKey(key, literal string, failure tds.Value) bool {
	if failure.Raw == nil {
		return false
	}
	t := shortToken(failure.Type, failure.Raw)
	n, ok := t.integer()
	if _, stored := s.keyValue(key); stored && ok && n == errReadOnlyKey {
		return s.storeKey(key, readOnlyMark+literal) // the value is the same, but its collation may be new
	}
	return ok && (n == 0 || n == errReadOnlyKey) && s.setKey(key, literal, n != 0)
}
