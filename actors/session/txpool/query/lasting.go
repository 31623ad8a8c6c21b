package query

import (
	"fmt"
	"regexp"
	"strconv"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Lasting are the values that a session keeps until a certain kind of statement replaces them, as decimal numbers.
// "" is the value of a new session: NULL for an identity, and 0 for the others.
type Lasting [4]string

// Indexes of Lasting.
const (
	ScopeIdentity   = iota // SCOPE_IDENTITY() at batch scope
	SessionIdentity        // @@IDENTITY
	FetchStatus            // @@FETCH_STATUS
	CursorRows             // @@CURSOR_ROWS
)

// valuesPattern admits only numbers, because they become part of a batch.
var valuesPattern = regexp.MustCompile(`^(\d+)\|(-?\d{1,38})?\|(-?\d{1,38})?(?:\|(?:0|(-\d))\|(?:0|(-?\d{1,19})))?$`)

// selectLasting returns a query for a row count and the identity values. cursors is for clients that may have used one.
// The query must be sent as a batch: an RPC has a scope of its own.
func selectLasting(rows string, cursors bool) string {
	values := rows + ", '|', SCOPE_IDENTITY(), '|', @@IDENTITY"
	if cursors {
		values += ", '|', @@FETCH_STATUS, '|', @@CURSOR_ROWS"
	}
	return "SELECT CONCAT(" + values + ")"
}

func parseLasting(answer string) (read Lasting, rows uint64, ok bool) {
	m := valuesPattern.FindStringSubmatch(answer)
	if m == nil {
		return read, 0, false
	}
	rows, _ = strconv.ParseUint(m[1], 10, 64) // the result of an overflow is also too large for a RowCount
	return Lasting(m[2:]), rows, true
}

// Values reads the identity values and @@ROWCOUNT, and with cursors also the other lasting values. It overwrites
// @@ROWCOUNT and @@ERROR.
func (p Prober) Values(cursors bool, transaction uint64) (Lasting, RowCount, error) {
	return p.values(roundtrip.SaveIdentity, transaction, selectLasting("@@ROWCOUNT", cursors))
}

func (p Prober) values(kind roundtrip.Kind, transaction uint64, text string) (read Lasting, rows RowCount, err error) {
	answer, err := p.queryValueIn(kind, transaction, text)
	if err != nil {
		return read, 0, err
	}
	read, count, ok := parseLasting(answer)
	if !ok {
		return read, 0, fmt.Errorf("%w: no identity values", tds.ErrNotScalar)
	}
	return read, CountOf(count), nil
}

// Restoration describes the values to give a session. @@CURSOR_ROWS cannot be set.
type Restoration struct {
	Values      Lasting
	Identities  bool // set both identity values, but leave SCOPE_IDENTITY() as it is instead of setting it to NULL
	ClearsScope bool // with Identities, try to set SCOPE_IDENTITY() to NULL after all
	FetchStatus bool // set @@FETCH_STATUS, which must be 0 or -1; that also sets @@CURSOR_ROWS to 0
	Cursors     bool // also read the cursor values afterwards
}

// Restore sets values in a session with the given settings and transaction, and returns the values that the session has
// afterwards. The technique is undocumented, so the caller must compare them.
func (p Prober) Restore(r Restoration, s *statement.Settings, transaction uint64) (Lasting, error) {
	text, v := "", &r.Values
	if r.Identities && (v[ScopeIdentity] != "" || r.ClearsScope) {
		text = insertIdentity(v[ScopeIdentity]) + "\n"
	}
	if r.Identities && (v[SessionIdentity] != v[ScopeIdentity] || v[SessionIdentity] == "") {
		text += "EXEC ('" + insertIdentity(v[SessionIdentity]) + "')\n"
	}
	if r.FetchStatus {
		text += fetchOnce(v[FetchStatus] == "") + "\n"
	}
	got, _, err := p.values(roundtrip.RestoreIdentity, transaction, withImplicitCommit(text+selectLasting("@@ROWCOUNT", r.Cursors), s))
	return got, err
}

// insertIdentity returns statements that generate an identity value. A table variable needs no
// permission, and does not conflict with the client's IDENTITY_INSERT.
func insertIdentity(value string) string {
	if value == "" {
		return "DECLARE @i TABLE (n int) INSERT @i VALUES (0)"
	}
	return "DECLARE @i TABLE (n numeric(38, 0) IDENTITY(" + value + ", 1)) INSERT @i DEFAULT VALUES"
}

// fetchOnce returns statements that leave @@FETCH_STATUS at 0 if found is true, and otherwise at -1.
func fetchOnce(found bool) string {
	rows := "SELECT 0"
	if !found {
		rows += " WHERE 1 = 0"
	}
	return "DECLARE @f int DECLARE sluice_status CURSOR LOCAL STATIC FOR " + rows +
		" OPEN sluice_status FETCH NEXT FROM sluice_status INTO @f CLOSE sluice_status DEALLOCATE sluice_status"
}
