package txpool

import (
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// This file finds the statements that the findings of observe mode name.

// digest returns the request's first statement without literals, or "".
func (r *request) digest() string {
	switch call := &r.rpc.First; {
	case r.msg.typ == tds.PacketSQLBatch:
		return statement.Digest(r.msg.body())
	case !r.analysis.needsHandlePlan:
	case call.HasText():
		return statement.Digest(call.Stmt.UTF16)
	case call.Runs() != nil:
		return statement.Digest(call.Runs())
	case call.Proc == 0:
		return statement.Digest(append(tds.AppendUTF16(nil, "EXEC "), call.Name...))
	}
	return ""
}

// kindDigest names a request that has no digest.
func (r *request) kindDigest() string {
	switch typ := r.msg.typ; {
	case typ == tds.PacketRPC && r.analysis.needsHandlePlan && r.rpc.First.Proc != 0:
		return "EXEC " + r.rpc.First.Proc.String()
	case typ == tds.PacketRPC:
		return "(a procedure call)"
	case typ == tds.PacketBulkLoad:
		return "INSERT BULK"
	case typ != tds.PacketTransMgr:
		return "(a batch)"
	case r.manager.Type == tds.TMBegin:
		return "BEGIN TRANSACTION"
	case r.manager.Type == tds.TMCommit:
		return "COMMIT"
	case r.manager.Type == tds.TMRollback:
		return "ROLLBACK"
	case r.manager.Type == tds.TMSave:
		return "SAVE TRANSACTION"
	}
	return "(the driver's request for a distributed transaction)"
}

// obstacleCause tracks the statement that keeps the current transaction on its connection.
type obstacleCause struct {
	obstacle  readonly.Obstacle // the transaction's obstacle, apart from one that only its stored code has
	statement string            // the statement with which obstacle appeared
	last      string            // the statement of the latest request

	kept       bool   // the transaction has a SessionObstacle
	descriptor uint64 // detects a request that ends one transaction and begins another
	changes    uint32 // see IdleState.Episode
}

// updateCause runs after each response.
func (s *Shadow) updateCause() {
	c, cause := s.client, &s.cause
	open := c.machine.Open()
	kept := open && c.state.SessionObstacle() != readonly.None
	replaced := !open || cause.descriptor != c.machine.Transaction()
	if replaced || kept != cause.kept {
		cause.changes++
	}
	cause.kept = kept
	cause.descriptor = c.machine.Transaction()
	o := readonly.None
	if open {
		o = c.state.Idle(c.conn.Age()).Obstacle
	}
	if replaced || o != cause.obstacle {
		cause.obstacle = o
		cause.statement = cause.last
	}
}

// causeOf returns the statement that is responsible for the transaction's obstacle o.
func (s *Shadow) causeOf(o readonly.Obstacle) string {
	state, cause := &s.client.state, &s.cause
	for _, p := range state.Pins() {
		if o == readonly.Pinned && p.Reason != statement.Transaction && p.Digest != "" {
			return p.Digest
		}
	}
	inCode := state.Reads().Cause(o)
	switch {
	case o == cause.obstacle:
		return cause.statement
	case inCode.Statement == "":
		return cause.last
	case o == state.SessionObstacle(): // the next request discards the Reads
		cause.obstacle = o
		cause.statement = inCode.String()
	}
	return inCode.String()
}
