package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// needs is the set of optional mechanisms that a request requires, beyond a backend with the client's
// settings and transaction. Later steps skip the mechanisms that are not in it. A plain request from a
// client without pins needs none.
type needs uint8

const (
	needsLoginValues   needs = 1 << iota // the client's own host name, application name, process id or login database
	needsEarlierValues                   // identity values, @@ROWCOUNT or @@ERROR may have to be restored
	needsHandles                         // prepared statements
	needsStateUpdate                     // the client's settings or pins may change
)

func (n needs) any(of needs) bool { return n&of != 0 }

// decideNeeds sets r.needs. It runs after each analysis, and after a wait in the queue. A long request
// is not fully analyzed yet, so it always gets needsEarlierValues and needsStateUpdate.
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

// detectLoginValues records which of its own login values the client needs. If the request pins the
// client or runs in a transaction, the client cannot change backends later. It then needs the values
// that any stored code in its database uses.
func (c *Client) detectLoginValues(r *request, v *statement.Verdict) {
	used := v.LoginValues() | c.settings.valueUsers.Of(&c.login.key)
	awaitsLookup := len(v.Unread()) > 0 && c.machine.Stage() != txstate.Preparing // the lookup may show that the code does not pin
	if inCode := c.code.Names().LoginValues(); inCode != 0 && (v.Pins() && !awaitsLookup || c.transacts(r, v.Effects)) {
		used |= inCode
	}
	c.ownValues |= c.login.own.Detected(used)
}

// lacks returns the values among used in which the backend's login differs from the client's.
func (c *Client) lacks(used statement.LoginValues) statement.LoginValues {
	if c.lease == nil {
		return 0
	}
	return c.login.own.Lacking(used, &c.login.key, &c.lease.Conn.Key)
}

// usedLoginValues records that the client has run or sent code that uses these values. If its backend
// lacked one, all clients with the same pool key get their own from now on.
func (c *Client) usedLoginValues(used statement.LoginValues) {
	k := &c.login.key
	c.ownValues |= c.login.own.Detected(used)
	for _, warning := range c.settings.valueUsers.Add(k, c.lacks(used)) {
		c.conn.Host().Log.Warn(warning, "bucket", c.conn.Bucket().ID, "user", k.User, "database", k.Database, "app", k.AppName)
	}
}
