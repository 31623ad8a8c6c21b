package blocking

import (
	"fmt"
	"slices"
	"time"
)

// String names the owner.
func (o Owner) String() string {
	switch o.Finding {
	case NoSession, Ended:
		return fmt.Sprintf("spid %d", o.SPID)
	case OwnClient:
		return fmt.Sprintf("spid %d (user %q, application %q, host %q, client %d on %s)", o.SPID, o.User, o.App, o.Host, o.ID, o.Node)
	}
	return fmt.Sprintf("spid %d (user %q, application %q, host %q)", o.SPID, o.User, o.App, o.Host)
}

// delaysSchemaChange reports whether another session's schema change waits in the chain. Ending the head would then
// only make the table's next user the head.
func (b Blocker) delaysSchemaChange() bool {
	return b.SchemaChange != nil && b.SchemaChange.SPID != b.SPID
}

// MayKill reports whether an operator is offered the blocker's Ticket.
func (b Blocker) MayKill() bool { return b.Unchanged && !b.delaysSchemaChange() }

// Remedy says what an operator can do.
func (b Blocker) Remedy() string {
	const orphanedTransaction, deferredTransaction = -2, -3
	switch {
	case b.delaysSchemaChange():
		return fmt.Sprintf("Cancel the schema change of %v: it waits for every open transaction on its table, and later requests wait behind it. Repeat it with SET LOCK_TIMEOUT.", b.SchemaChange)
	case b.Finding == Deadlock:
		return "Requests are in a deadlock, which SQL Server ends by itself."
	case b.Finding == Ended:
		return "Requests were blocked by a session that has finished since. If that recurs, many short transactions compete for one lock; see SHOW STATEMENTS."
	case b.SPID == orphanedTransaction:
		return "An orphaned distributed transaction holds the lock. A DBA must end it on the server, by its request_owner_guid in sys.dm_tran_locks."
	case b.SPID == deferredTransaction:
		return "A deferred recovery transaction holds the lock. See the server's error log."
	case b.Finding == NoSession:
		return "The server cannot name the owner of the lock."
	case b.SchemaChange != nil:
		return "It is changing a table or other object. Ask its user to finish or cancel the schema change."
	case b.Finding == Outside:
		return "It is not a client of this bucket's pool. Ask its user to finish, or a DBA to end it on the server."
	case b.Finding == Unidentified:
		return "Sluice could not check every connection, as when a node is older or does not respond. If its host is a node, FLEET SHOW BACKENDS has the client with that spid."
	case !b.Unchanged:
		return "It is still working, or keeps sending requests. Wait, or ask its user to finish. " +
			"If it stays the head blocker, FLEET KILL it by the client and client_node in SHOW BLOCKERS."
	}
	return "Ask its user to finish, or disconnect it and roll back its work."
}

// DescribeTimeout returns a sentence that follows the Remedy, and says whether idle_blocker_timeout will end the blocker.
// It is empty for a kind of blocker that the timeout never ends.
func (r *Report) DescribeTimeout(b Blocker, limit int, timeout time.Duration) string {
	candidates := r.Candidates(limit)
	switch place := slices.IndexFunc(candidates, b.Is); {
	case !b.mayTimeOut():
		return ""
	case len(candidates) == 0 && r.Waiting == 0:
		return " idle_blocker_timeout does not apply below a quarter of max_connections while no client waits for a connection."
	case len(candidates) == 0 && r.Partial:
		return " idle_blocker_timeout does not apply below a quarter of max_connections while a node does not respond."
	case len(candidates) == 0 && r.allWaitForOwnLimits():
		return " idle_blocker_timeout does not apply below a quarter of max_connections while clients wait only for their tenant's or user's limit."
	case place < 0:
		return " idle_blocker_timeout does not apply, because this client blocks too few requests."
	case timeout == 0:
		return " idle_blocker_timeout could do that automatically."
	case place > 0:
		return fmt.Sprintf(" idle_blocker_timeout ends one blocker at a time, and spid %d first.", candidates[0].SPID)
	}
	return fmt.Sprintf(" idle_blocker_timeout does that after %v, unless the client sends a request.", timeout)
}

// DescribeUse says what holds the connections if nothing is blocked.
func (r *Report) DescribeUse() string {
	return fmt.Sprintf("The server reports no blocking. Connections held by idle clients: %d; by running requests: %d.", r.Inactive, r.Running)
}
