package savedtables

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Reason says why tables were not saved or restored. Its values are metric labels.
type Reason string

// The reasons.
const (
	Interrupted     Reason = "interrupted"      // the context was canceled, or the Server returned ErrInterrupted
	TooManyTables   Reason = "too_many_tables"  // more than MaxTables
	TooLarge        Reason = "too_large"        // more than MaxBytes, or than Options.MaxBytes
	TooSlow         Reason = "too_slow"         // longer than MaxDuration, or than the context's deadline
	Unsupported     Reason = "unsupported"      // a feature that is not on the allow-list
	Unreadable      Reason = "unreadable"       // the catalog or another response is incomplete or inconsistent
	Mismatch        Reason = "mismatch"         // a restored table differs from its original
	ServerError     Reason = "server_error"     // the server has refused a request
	SelfCheckFailed Reason = "self_check_error" // a proof cannot be trusted on this server
)

// Failure is the error for tables that were not saved or restored, on a connection that is still usable. It never
// contains a value from a table.
type Failure struct {
	Reason Reason
	Table  string // the table concerned; may be ""
	Detail string // a phrase for operators, such as "a computed column"; may be ""
	// Number and Class identify the server's error, if there was one. Its text is omitted, because it can quote a row.
	Number int32
	Class  byte
}

func (f *Failure) Error() string {
	var b strings.Builder
	b.WriteString(string(f.Reason))
	if f.Table != "" {
		b.WriteString(": " + f.Table)
	}
	if f.Detail != "" {
		b.WriteString(": " + f.Detail)
	}
	if f.Number != 0 {
		fmt.Fprintf(&b, " (error %d)", f.Number)
	}
	return b.String()
}

// refused reports whether the server has rejected a request for what it is, and not because of its own condition.
func (f *Failure) refused() bool {
	return f.Reason == ServerError && f.Number != 0 && !roundtrip.Transient(&tds.ServerError{Number: f.Number, Class: f.Class})
}

func fail(reason Reason, table, detail string) error {
	return &Failure{Reason: reason, Table: table, Detail: detail}
}
