package lastvalues

import (
	"bytes"
	"math/big"
	"slices"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A request such as "EXEC p SELECT @@IDENTITY" reads an earlier value only if it generates none itself, which no analysis
// can foresee. If the earlier value is lost, a refusal would stop correct programs, and NULL would be wrong. So the
// session gets a placeholder. An insert replaces it. Otherwise each read in the request's text overflows
// (statement.GuardIdentity). In stored code, the placeholder overflows any integer that it is assigned to, or appears in
// the response. In all these cases the client gets an error.

// placeholder is an identity value that no table is expected to reach.
const placeholder = "50035718264093857201648395027461938570"

// placeholderHalves are both halves of the placeholder as a numeric value, as single-byte text and as UTF-16. A packet
// boundary can split only one half.
var placeholderHalves = func() (halves [][]byte) {
	n, _ := new(big.Int).SetString(placeholder, 10)
	numeric := n.Bytes()
	slices.Reverse(numeric)
	for _, b := range [][]byte{numeric, []byte(placeholder), tds.AppendUTF16(nil, placeholder)} {
		halves = append(halves, b[:len(b)/2], b[len(b)/2:])
	}
	return halves
}()

// mayBePlaceholder reports whether value i of a backend may be the placeholder.
func (vs *lastingValues) mayBePlaceholder(i int, held *versions) bool {
	return held[i] == placeholderVersion || held[i] == vs[i].version && vs[i].overPlaceholder
}

// skipsInserts is set in Client.pastEffects once the application has read an identity value after an INSERT whose row
// was ignored as a duplicate. Its reads after an INSERT then count as statement.MayNeedIdentity.
const skipsInserts statement.Effects = 1 << 28

// readsAnyIdentity returns the identity values that a request with effects e reads, before or after its own inserts.
func readsAnyIdentity(e statement.Effects) (reads statement.Effects) {
	if e&statement.ReadsScopeIdentity != 0 {
		reads |= statement.NeedsScopeIdentity
	}
	if e&statement.ReadsRemembered != 0 {
		reads |= statement.NeedsIdentity
	}
	return reads
}

// PlaceholderWatch watches the response to a request that may read an identity value which its backend lacks.
// The zero value watches nothing.
type PlaceholderWatch uint8

const (
	hasPlaceholder PlaceholderWatch = 1 << iota // the backend may have the placeholder
	lacksIdentity                               // the request relies on its own INSERT to set the value
	sawPlaceholder                              // the response contains the placeholder
)

// PlaceholderWatch returns what to watch for in the response to a request. Call it after RestoreLasting.
func (c *Client) PlaceholderWatch(b *Backend, r *Request) PlaceholderWatch {
	vs, reads := c.lasting, readsAnyIdentity(r.Effects)
	switch {
	case vs == nil || r.Blind || reads == 0 && !c.mayReadIdentity(r):
	case vs.mayBePlaceholder(query.ScopeIdentity, &b.lasting), vs.mayBePlaceholder(query.SessionIdentity, &b.lasting):
		return hasPlaceholder
	case vs.missing(reads, &b.lasting) != "":
		return lacksIdentity
	}
	return 0
}

// Precautions returns the habits that keep the values which a request may read unnoticed. No response shows that a
// placeholder was only compared in stored code, or that unreadable code has read @@FETCH_STATUS.
func (d PlaceholderWatch) Precautions(r *Request) (habits statement.Effects) {
	if r.Unreadable {
		return needsIdentities | statement.NeedsFetchStatus
	}
	if d&hasPlaceholder != 0 && readsAnyIdentity(r.Effects) != 0 {
		return needsIdentities
	}
	return 0
}

// HasPlaceholder reports whether the request may read the placeholder.
func (d PlaceholderWatch) HasPlaceholder() bool { return d&hasPlaceholder != 0 }

// Scan examines the payload of one packet of the response.
func (d *PlaceholderWatch) Scan(payload []byte) {
	if *d&hasPlaceholder != 0 && slices.ContainsFunc(placeholderHalves, func(half []byte) bool { return bytes.Contains(payload, half) }) {
		*d |= sawPlaceholder
	}
}

// Confirmed reports whether the response so far shows that the request has read a wrong value. If so, it returns the
// habits that prevent this for the client's application, and is not 0.
func (d PlaceholderWatch) Confirmed(found *response.Summary) (habits statement.Effects) {
	switch {
	case d&sawPlaceholder != 0, d&hasPlaceholder != 0 && found.Overflowed:
		return needsIdentities
	case d&lacksIdentity != 0 && found.IgnoredDuplicate:
		return skipsInserts
	}
	return 0
}
