package lastvalues

import (
	"strings"

	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/passed"
)

// Restorable reports whether every value is available on any backend.
func (c *Client) Restorable() bool {
	return c.known() && (c.identity == nil || !c.identity[0].unsaved && !c.identity[1].unsaved)
}

// Export returns the values for another process of the node.
func (c *Client) Export() passed.Values {
	p := passed.Values{
		Requests: uint64(c.requestSeq), Saved: c.saved, Writes: c.writes, PastEffects: uint32(c.pastEffects), RowCount: uint16(c.last.rows),
		TooManyRows: c.last.tooManyRows, Failed: c.last.failed, Raised: c.last.raised, Refused: c.last.failure == refused,
	}
	if c.identity != nil {
		p.Identities = new([2]passed.IdentityValue)
		for i, v := range c.identity {
			p.Identities[i] = passed.IdentityValue{Version: v.version, Value: v.value, Unsaved: v.unsaved, Partial: v.partial}
		}
	}
	return p
}

// Import is the reverse of Export.
func (c *Client) Import(p *passed.Values) error {
	*c = Client{
		requestSeq: uint32(p.Requests), saved: p.Saved, writes: p.Writes, pastEffects: statement.Effects(p.PastEffects),
		last: lastStatement{rows: query.RowCount(p.RowCount), tooManyRows: p.TooManyRows, failed: p.Failed, raised: p.Raised},
	}
	if p.Refused {
		c.last.failure = refused
	}
	if p.Identities == nil {
		return nil
	}
	c.identity = new(identities)
	for i, v := range p.Identities {
		if strings.Trim(strings.TrimPrefix(v.Value, "-"), "0123456789") != "" { // the value goes into SQL text
			return passed.NotUnderstood("identity values")
		}
		c.identity[i] = identity{version: v.Version, value: v.Value, unsaved: v.Unsaved, partial: v.Partial}
	}
	return nil
}
