package sessionpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// refuseUnsent answers a request that has passed the pause gate with an error. It returns true if this goroutine must
// resume reading from the client.
func (p *Pool) refuseUnsent(m client.Message, why *refusal.Error) (again bool) {
	if !m.Begins { // another goroutine is relaying a response, so no error can be sent
		p.conn.Close(bucket.Broken, why)
		return false
	}
	if r := p.paused.Load(); r != nil {
		return p.refuse(m, r, why)
	}
	return p.stopAtGate(m, nil, why)
}

// checkNewDatabasesInRest returns an error if a request of several packets creates a database on the wrong server.
// forwardRequest has seen only the first packet. w has the copy of the request.
func (p *Pool) checkNewDatabasesInRest(typ tds.PacketType, w *identityWatch) *refusal.Error {
	payload := *w.payload
	_, created, _ := statement.Affected(typ, payload, len(payload) <= maxWatchedBytes, p.format.Version)
	return p.conn.CheckNewDatabases(created)
}
