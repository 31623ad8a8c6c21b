package lastvalues

import (
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/internal/passed"
)

// Restorable reports whether every value is available on any backend.
func (c *Client) Restorable() bool {
	return c.known() && (c.lasting == nil || !slices.ContainsFunc(c.lasting[:], func(v lastingValue) bool { return v.unsaved }))
}

// Export returns the values for another process of the node.
func (c *Client) Export() passed.Values {
	p := passed.Values{
		Requests: uint64(c.requestSeq), Saved: c.saved, Writes: c.writes, PastEffects: uint32(c.pastEffects), RowCount: uint16(c.last.rows),
		TooManyRows: c.last.tooManyRows, Failed: c.last.failed, Raised: c.last.raised, Refused: c.last.failure == refused,
	}
	if c.lasting != nil {
		p.Identities = new([2]passed.IdentityValue)
		for i := range p.Identities {
			v := &c.lasting[i]
			p.Identities[i] = passed.IdentityValue{Version: uint64(v.version), Value: v.value, Unsaved: v.unsaved, Partial: v.partial}
		}
		p.Requests |= c.lasting.exportCursors()
	}
	return p
}

// Import is the reverse of Export.
func (c *Client) Import(p *passed.Values) error {
	*c = Client{
		requestSeq: uint32(p.Requests), saved: p.Saved, writes: p.Writes, pastEffects: habits(p.PastEffects),
		last: lastStatement{rows: query.RowCount(p.RowCount), tooManyRows: p.TooManyRows, failed: p.Failed, raised: p.Raised},
	}
	if p.Refused {
		c.last.failure = refused
	}
	if p.Identities == nil {
		return nil
	}
	c.lasting = new(lastingValues)
	for i, v := range p.Identities {
		if strings.Trim(strings.TrimPrefix(v.Value, "-"), "0123456789") != "" { // the value goes into SQL text
			return passed.NotUnderstood("identity values")
		}
		c.lasting[i] = lastingValue{version: uint32(v.Version), value: v.Value, unsaved: v.Unsaved, partial: v.Partial}
	}
	c.lasting.importCursors(p.Requests, max(c.requestSeq, 1))
	return nil
}

// The cursor values pass in the upper half of passed.Values.Requests.
const (
	fetchStatusShift        = 32 // four bits hold the negated @@FETCH_STATUS
	fetchStatusLost  uint64 = 1 << 36
	cursorRowsLost   uint64 = 1 << 37
)

func (vs *lastingValues) exportCursors() (bits uint64) {
	status, rows := &vs[query.FetchStatus], &vs[query.CursorRows]
	if n, err := strconv.ParseUint(strings.TrimPrefix(status.value, "-"), 10, 4); err == nil {
		bits = n << fetchStatusShift
	}
	if status.unsaved {
		bits |= fetchStatusLost
	}
	if rows.unsaved || rows.value != "" {
		bits |= cursorRowsLost
	}
	return bits
}

func (vs *lastingValues) importCursors(bits uint64, version uint32) {
	if n := bits >> fetchStatusShift & 0xF; n != 0 {
		vs[query.FetchStatus] = lastingValue{version: version, value: "-" + strconv.FormatUint(n, 10)}
	}
	if bits&fetchStatusLost != 0 {
		vs.lose(version, query.FetchStatus)
	}
	if bits&cursorRowsLost != 0 {
		vs.lose(version, query.CursorRows)
	}
}
