package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// needs are the mechanisms that a request needs beyond a backend with the client's settings. They
// are decided with the analysis, and the later steps skip the others. A plain request of a client
// without pins needs none.
type needs uint8

const (
	needsLoginValues   needs = 1 << iota // the client's own host name, application name or process id
	needsEarlierValues                   // identity values, @@ROWCOUNT or @@ERROR may have to be restored
	needsHandles                         // prepared statements
	needsStateUpdate                     // the client's settings or pins may change
)

func (n needs) any(of needs) bool { return n&of != 0 }

// decideNeeds is called whenever the request's analysis has changed.
func (c *Client) decideNeeds(r *request) {
	a, v := &r.analysis, r.known()
	var n needs
	if c.detectLoginValues(r, v); c.ownValues != 0 || v.LoginValues() != 0 {
		n |= needsLoginValues
	}
	const readsValues = statement.NeedsEarlier | statement.MayNeedIdentity | statement.Identity | statement.Unseen
	if v.Effects&readsValues != 0 || !r.msg.complete || v.RunsUnknownCode() {
		n |= needsEarlierValues
	}
	if a.handles || a.inText {
		n |= needsHandles
	}
	if !a.known || a.scans || !v.Harmless() || len(v.ChangedDatabases()) > 0 || r.msg.reset || r.msg.typ == tds.PacketTransMgr || len(c.state.Pins()) > 0 {
		n |= needsStateUpdate
	}
	r.needs = n
}

// detectLoginValues notes which of its own login values the client needs. One that cannot change
// backends later needs those that any code in its database uses.
func (c *Client) detectLoginValues(r *request, v *statement.Verdict) {
	used := v.LoginValues() | c.settings.valueUsers.Of(&c.login.key)
	awaitsLookup := len(v.Unread()) > 0 && c.core.Stage() != txstate.Preparing // which may show that it does not pin
	if inCode := c.code.Names().LoginValues(); inCode != 0 && (v.Pins() && !awaitsLookup || c.transacts(r, v.Effects)) {
		used |= inCode
	}
	c.ownValues |= c.login.own.Detected(used)
}

// lacks returns those of some login values for which the client's backend does not have the client's own.
func (c *Client) lacks(used statement.LoginValues) statement.LoginValues {
	if c.lease == nil {
		return 0
	}
	return c.login.own.Lacking(used, &c.login.key, &c.lease.Conn.Key)
}

// usedLoginValues is called after the client has run or sent code that uses these values.
func (c *Client) usedLoginValues(used statement.LoginValues) {
	k := &c.login.key
	c.ownValues |= c.login.own.Detected(used)
	for _, warning := range c.settings.valueUsers.Add(k, c.lacks(used)) {
		c.conn.Host().Log.Warn(warning, "bucket", c.conn.Bucket().ID, "user", k.User, "database", k.Database, "app", k.AppName)
	}
}
