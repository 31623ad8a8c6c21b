package sessionpool

import (
	"slices"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/tds"
)

// An incomplete transaction must not be stored. If it has nothing to store, the server gets a rollback instead of the
// commit, and client.Conn.EmptyCommitResponse converts the response.

// isEmptyCommit reports whether the request is just the commit of an incomplete transaction that has nothing to store.
// Such a transaction is not nested, because only reads have run in it.
func (p *Pool) isEmptyCommit(m client.Message) bool {
	if !p.incomplete.SurvivesCommit() || !m.Begins {
		return false
	}
	t, ok := p.loneControl(m)
	return ok && t.Type == tds.TMCommit
}

// rollBackInstead serves a request for which isEmptyCommit is true. It returns true if this goroutine must resume
// reading from the client.
func (p *Pool) rollBackInstead(commit client.Message) (again bool) {
	m, mark := p.rollbackFor(commit), p.incomplete
	if !p.beginRequest(m) {
		return false
	}
	p.setIncomplete(0)
	p.conn.Wire.CountPacket(m.Header.Type)
	p.words.begin(m.Header.Status)
	p.observer.recordRequest(m.Packet, true)
	p.forwardingBytes = uint16(commit.Header.Length)
	if err := p.server.Ask(m.Packet, false, p); err != nil {
		p.sendFailed(true, false, err)
		return false
	}
	return p.relayAsCommit(mark)
}

// rollbackFor returns the rollback that replaces a commit, with any BEGIN that is chained to it. It fits in one packet.
func (p *Pool) rollbackFor(m client.Message) client.Message {
	t, _ := p.loneControl(m)
	headers := m.Packet[tds.HeaderSize : m.Header.Length-len(p.bodyOf(m))]
	payload := slices.Concat(headers, unserved.RollbackFor(m.Header.Type, t.TransMgr, p.format.Version))
	m.Header.Length = tds.HeaderSize + len(payload)
	m.Packet = append(m.Header.Append(nil), payload...)
	return m
}
