package query

import (
	"fmt"
	"regexp"
	"strconv"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Identities are a session's identity values as decimal numbers; "" is NULL.
type Identities [2]string

// Indexes of Identities.
const (
	ScopeIdentity   = iota // SCOPE_IDENTITY() at batch scope
	SessionIdentity        // @@IDENTITY
)

// selectValues must be sent as a batch: an RPC has a scope of its own.
const selectValues = "SELECT CONCAT(@@ROWCOUNT, '|', SCOPE_IDENTITY(), '|', @@IDENTITY)"

// valuesPattern admits only numbers, because they become part of a batch.
var valuesPattern = regexp.MustCompile(`^(\d+)\|(-?\d{1,38})?\|(-?\d{1,38})?$`)

// Values reads the identity values and @@ROWCOUNT. It overwrites @@ROWCOUNT and @@ERROR.
func (p Prober) Values(transaction uint64) (Identities, RowCount, error) {
	return p.values(roundtrip.SaveIdentity, transaction, selectValues)
}

func (p Prober) values(kind roundtrip.Kind, transaction uint64, text string) (ids Identities, rows RowCount, err error) {
	answer, err := p.queryValueIn(kind, transaction, text)
	if err != nil {
		return ids, 0, err
	}
	m := valuesPattern.FindStringSubmatch(answer)
	if m == nil {
		return ids, 0, fmt.Errorf("%w: no identity values", tds.ErrNotScalar)
	}
	if n, err := strconv.ParseUint(m[1], 10, 64); err == nil {
		rows = CountOf(n)
	}
	return Identities{m[2], m[3]}, rows, nil
}

// SetIdentities sets the identity values of a session with the given settings and transaction, and
// returns the values that the session has afterwards. The technique is undocumented, so the caller
// must compare the result with ids. A NULL SCOPE_IDENTITY() is left as it is.
func (p Prober) SetIdentities(ids Identities, s *statement.Settings, transaction uint64) (Identities, error) {
	text := ""
	if ids[ScopeIdentity] != "" {
		text = insertIdentity(ids[ScopeIdentity]) + "\n"
	}
	if ids[SessionIdentity] != ids[ScopeIdentity] {
		text += "EXEC ('" + insertIdentity(ids[SessionIdentity]) + "')\n"
	}
	got, _, err := p.values(roundtrip.RestoreIdentity, transaction, withImplicitCommit(text+selectValues, s))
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
