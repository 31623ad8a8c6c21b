package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// Rewrite gives a backend the client's identity values again, after the node's own inserts. The values must have been
// saved before those.
func (c *Client) Rewrite(b *Backend, server Server, s *statement.Settings) error {
	vs, held := c.ownLasting(), &b.lasting
	r := query.Restoration{Identities: true, ClearsScope: true, Cursors: vs.usesCursors()}
	identities := [...]int{query.ScopeIdentity, query.SessionIdentity}
	for _, i := range identities {
		held[i] = unknownVersion
		r.Values[i] = vs[i].value
	}
	read, err := server.Restore(r, s, 0)
	if err == nil && read[query.ScopeIdentity] != r.Values[query.ScopeIdentity] {
		// A server may be unable to make the value NULL again. The node's number must not pass for the client's.
		r.Values[query.ScopeIdentity] = placeholder
		read, err = server.Restore(r, s, 0)
	}
	if err == nil {
		vs.recordRestored(read, held)
	}
	return err
}

// MayHaveIdentity reports whether either identity value may be other than NULL.
func (b *Backend) MayHaveIdentity() bool {
	return b.lasting[query.ScopeIdentity]|b.lasting[query.SessionIdentity] != 0
}

// ReadsErrorOnServer reports whether the client's application has read @@ERROR where no saved number can take its place.
func (c *Client) ReadsErrorOnServer() bool { return c.pastEffects.among(errorOnServer) != 0 }
