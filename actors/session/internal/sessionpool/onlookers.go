package sessionpool

import (
	"cmp"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/onlookers"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// This file tells package onlookers what requests read, and applies its decisions.

// noteIdentityUse records what a request reads. It returns an error if that is the process ID of another
// process, which an earlier client has left in the backend. Later logins get a backend with their own.
func (p *Pool) noteIdentityUse(u identityUse) *refusal.Error {
	registry := p.conn.Bucket().Onlookers
	if u.storesSPID {
		p.words.found.Or(foundStoredSPID)
	}
	if u.defines {
		p.words.found.Or(foundDefinition)
	}
	reads, home := u.called, p.conn.Client().Database
	if !driver.IsTool(p.conn.Client().App) { // a tool only displays system views
		reads |= u.viewed
	}
	if registry == nil || reads == 0 {
		return nil
	}
	registry.Add(onlookers.Scope{Database: home}, reads&onlookers.ProcessID)
	if seen := p.seenSessions(); registry.Add(seen, reads&onlookers.OtherSessions) != 0 {
		p.closeIdleBackends(seen)
	}
	if !p.otherProcess || reads&onlookers.ProcessID == 0 || u.defines || u.assumed {
		return nil
	}
	return p.conn.Error(refusal.WrongHostName, nil, "this server connection was opened for another process; open a new connection")
}

// seenSessions returns the sessions that the client is assumed to look for in a list.
func (p *Pool) seenSessions() onlookers.Scope {
	home := p.conn.Client().Database
	if c := p.lease.Conn; c != nil {
		return onlookers.SeenFrom(cmp.Or(c.Answer.Database, home), c.Key.User)
	}
	return onlookers.SeenFrom(home, p.conn.Client().User)
}

// noteListerCall handles a request that names a procedure which lists sessions. It takes the request's last packets,
// after w has scanned them. Every call closes the idle backends, because other nodes may not have seen one.
func (p *Pool) noteListerCall(w *identityWatch, packets []byte) {
	registry := p.conn.Bucket().Onlookers
	if registry == nil || !registry.HasListers() {
		return
	}
	payload := packets[tds.HeaderSize:]
	if w.payload != nil {
		payload = *w.payload
	}
	if registry.NamesLister(payload) && !driver.IsTool(p.conn.Client().App) {
		seen := p.seenSessions()
		registry.Add(seen, onlookers.OtherSessions)
		p.closeIdleBackends(seen)
	}
}

// closeIdleBackends ends the sessions of the clients that have left, on all nodes.
func (p *Pool) closeIdleBackends(of onlookers.Scope) {
	if vacate := p.conn.Host().Vacate; vacate != nil && of != (onlookers.Scope{}) {
		ended := make(chan struct{})
		vacate(p.conn.Bucket().ID, of.Database, of.User, ended, false)
		close(ended)
	}
}

// checkProcessID returns an error for a request of one packet that would read another process's ID.
func (p *Pool) checkProcessID(m client.Message) *refusal.Error {
	h := m.Header
	if !p.otherProcess || !m.Begins || !h.EOM() || h.Status&tds.StatusIgnore != 0 || h.Type != tds.PacketSQLBatch && h.Type != tds.PacketRPC {
		return nil
	}
	var words stateWordScanner
	payload := m.Packet[tds.HeaderSize:h.Length]
	words.scan(payload)
	if !words.has(foundIdentityWords) {
		return nil
	}
	return p.noteIdentityUse(identityUseOf(h.Type, payload, &words, p.format.Version))
}

// refuseRest ends the session instead of sending the last packet of a request. overlaps is as for forward.
func (p *Pool) refuseRest(typ tds.PacketType, overlaps bool, why *refusal.Error) {
	why.Fatal = true
	if !overlaps {
		tokens, _ := p.conn.Wire.ReportError(why)
		_ = p.conn.Wire.ReplyFatal(tokens, client.FailedDone(typ).Kind) // the session ends either way
	}
	p.conn.Close(bucket.Broken, why)
}

// releaseToOnlookers applies the rules of package onlookers to the pooled backend of a client that has left. It
// reports whether the backend must be cleaned even if it is unused.
func (p *Pool) releaseToOnlookers(c *backend.Conn) bool {
	registry := p.conn.Bucket().Onlookers
	return registry != nil && p.lease.Conn != nil && registry.Release(c, p.words.has(foundDefinition))
}
