package console

import (
	"context"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// commands lists the commands of SHOW HELP with their required roles. SHOW is implemented in
// status.Views, and the others in dispatch.go.
var commands = []struct {
	verb, usage, role, about string
}{
	{"SHOW", "SHOW HEALTH", configs.RoleStats, "the node's status and problems, in one row"},
	{"SHOW", "SHOW ERRORS [bucket]", configs.RoleStats, "recent failed logins and Sluice errors, by cause and client"},
	{"SHOW", "SHOW TIMEOUTS [bucket]", configs.RoleStats, "recent requests that completed, timed out or have no response"},
	{"SHOW", "SHOW BUCKETS", configs.RoleStats, "buckets: this node's slots, connections and limit, and the fleet's totals"},
	{"SHOW", "SHOW DATABASES [bucket]", configs.RoleStats, "databases, with their bucket and number of connections"},
	{"SHOW", "SHOW ROUTE name", configs.RoleStats, "the bucket that a database or directory name is routed to, and why"},
	{"SHOW", "SHOW REMOVALS [bucket]", configs.RoleStats, "names that the directory or a database list no longer has, and that keep their last bucket until CONFIRM"},
	{"SHOW", "SHOW REDIRECTS", configs.RoleStats, "changes that send clients to another bucket's server: those that await confirmation, and recent ones"},
	{"SHOW", "SHOW STATS [bucket]", configs.RoleStats, "request counts, durations and wait times since the node started"},
	{"SHOW", "SHOW STATEMENTS [bucket]", configs.RoleStats, "normalized statements, ordered by total connection time"},
	{"SHOW", "SHOW TENANTS [bucket]", configs.RoleStats, "tenants, ordered by total connection time"},
	{"SHOW", "SHOW HOLDERS [bucket]", configs.RoleStats, "on all nodes, who holds each connection, why and for how long; full buckets first"},
	{"SHOW", "SHOW POOLING [bucket]", configs.RoleStats, "why connections are not available to other clients, with remedies"},
	{"SHOW", "SHOW BLOCKERS [bucket]", configs.RoleStats, "head blockers of buckets whose clients wait, on any node or outside Sluice, with remedies"},
	{"SHOW", "SHOW POOLS", configs.RoleStats, "idle backends, grouped by login and database"},
	{"SHOW", "SHOW CLIENTS [bucket]", configs.RoleStats, "clients and what each is waiting for; queued clients first"},
	{"SHOW", "SHOW CLIENT id", configs.RoleStats, "current activity and statement of one client"},
	{"SHOW", "SHOW USERS [bucket]", configs.RoleStats, "logins, with their number of clients in each state"},
	{"SHOW", "SHOW BACKENDS [bucket]", configs.RoleStats, "backends in use and their clients, longest held first"},
	{"SHOW", "SHOW SERVERS [bucket]", configs.RoleStats, "alias of SHOW BACKENDS, as in PgBouncer"},
	{"SHOW", "SHOW SOCKETS [bucket]", configs.RoleStats, "client and server connections, with their addresses"},
	{"SHOW", "SHOW QUEUE [bucket]", configs.RoleStats, "clients waiting for a backend, in queue order, with wait time and reason"},
	{"SHOW", "SHOW NODES [bucket]", configs.RoleStats, "slots held by each node, according to gossip and the ledger"},
	{"SHOW", "SHOW PINS [bucket]", configs.RoleStats, "pinned clients in transaction pooling, with the reason"},
	{"SHOW", "SHOW PAUSES", configs.RoleStats, "paused databases, users, applications and addresses, with their clients on this node"},
	{"SHOW", "SHOW OUTCOMES", configs.RoleStats, "the rows of this connection's last PAUSE or RESUME of a list, even if it failed"},
	{"SHOW", "SHOW MOVES [bucket]", configs.RoleStats, "moved tenants with their recorded bucket; first those that this node holds because its mapping differs"},
	{"SHOW", "SHOW CONFIG", configs.RoleStats, "effective settings and their sources"},
	{"SHOW", "SHOW LISTS", configs.RoleStats, "counts of buckets, clients, backends and actors"},
	{"SHOW", "SHOW PROCESSES", configs.RoleStats, "the node's processes after an upgrade, with their versions and numbers of clients"},
	{"SHOW", "SHOW PREVIOUS [bucket]", configs.RoleStats, "the clients that an upgrade has left in the previous process"},
	{"SHOW", "SHOW VERSION", configs.RoleStats, "version of the node"},
	{"SHOW", "SHOW HELP", configs.RoleStats, "this list"},
	{"PAUSE", "PAUSE [bucket] [seconds]", configs.RoleOperator, "on this node, stop assigning backends of one bucket or all buckets, and wait until none is in use (10 seconds by default)"},
	{"RESUME", "RESUME [bucket] [FORCE]", configs.RoleOperator, "undo PAUSE on this node; FORCE does so even if nodes differ in their routing"},
	{"PAUSE", "PAUSE DATABASE name [seconds] [FORCE]", configs.RoleOperator, "on all nodes, hold the database's logins and new transactions, and wait for open ones (10 seconds by default); also USER, SERVER_NAME, APPLICATION or ADDRESS; FORCE accepts an unknown database; name can be a list: a, b, c"},
	{"RESUME", "RESUME DATABASE name [TO bucket] [FORCE]", configs.RoleOperator, "end that pause and record a move, if all nodes agree on the database's bucket; with FORCE, other nodes hold the database until they do; name can be a list"},
	{"FORGET", "FORGET MOVE DATABASE name", configs.RoleOperator, "on all nodes, clear the record of a move, so that the mapping alone decides; also USER or SERVER_NAME"},
	{"FORGET", "FORGET ALL MOVES", configs.RoleOperator, "clear the record of every move"},
	{"DISABLE", "DISABLE bucket", configs.RoleOperator, "reject new clients of a bucket on this node; existing clients stay connected"},
	{"ENABLE", "ENABLE bucket", configs.RoleOperator, "undo DISABLE on this node"},
	{"RECONNECT", "RECONNECT [bucket] [database]", configs.RoleOperator, "on all nodes, close idle backends now and busy ones on release; name a database to free it for DROP, rename or RESTORE"},
	{"WAIT_CLOSE", "WAIT_CLOSE [bucket] [seconds]", configs.RoleOperator, "wait until this node has closed all backends opened before the last RECONNECT (10 seconds by default)"},
	{"REREAD", "REREAD [bucket] [database]", configs.RoleOperator, "on this node, discard the cached procedures and triggers of all buckets, one bucket or one of its databases, and read them again"},
	{"REREAD", "REREAD DATABASE name", configs.RoleOperator, "the same for a database, in whichever bucket it is"},
	{"KILL", "KILL client ...", configs.RoleOperator, "disconnect clients of this node, by their ids in SHOW CLIENTS (not SPIDs)"},
	{"KILL", "KILL WHERE filter", configs.RoleOperator, "disconnect the clients of this node that match the filter"},
	{"KILL", "KILL BLOCKER 'ticket'", configs.RoleOperator, "disconnect a client in SHOW BLOCKERS, unless it has continued since"},
	{"RELOAD", "RELOAD", configs.RoleAdmin, "reload this node's configuration"},
	{"RELOAD", "RELOAD FALLBACKS count", configs.RoleAdmin, "the same, and confirm that this many names fall back to another server"},
	{"RELOAD", "RELOAD REDIRECT 'name=target', ...", configs.RoleAdmin, "the same, and confirm these redirects or new hosts; it may follow FALLBACKS count"},
	{"CONFIRM", "CONFIRM REMOVAL name", configs.RoleAdmin, "on this node, let a name in SHOW REMOVALS go to another server"},
	{"CONFIRM", "CONFIRM REMOVALS count", configs.RoleAdmin, "the same for all names in SHOW REMOVALS, if there are that many"},
	{"CONFIRM", "CONFIRM SERVER bucket 'address'", configs.RoleAdmin, "on this node, declare a bucket's new address a different server, so that it can use the slots that a hung server holds"},
	{"TRACE", "TRACE name [STOP] [WHERE filter]", configs.RoleAdmin, "start a trace on this node, or return its new lines; sluice trace repeats this"},
	{"DRAIN", "DRAIN", configs.RoleAdmin, "shut this node down gracefully"},
	{"SHUTDOWN", "SHUTDOWN", configs.RoleAdmin, "alias of DRAIN"},
}

func roleFor(verb string) string {
	for _, c := range commands {
		if c.verb == verb {
			return c.role
		}
	}
	return ""
}

// Help returns the table of SHOW HELP.
func Help(context.Context, *status.Node, status.Query) status.Table {
	t := status.NewTable("command", "role", "what_it_does")
	for _, c := range commands {
		t.Add(c.usage, c.role, c.about)
	}
	t.Add("SHOW ... [WHERE filter] [LIMIT n]", configs.RoleStats, "lists cover this node; a filter is key = 'value' [AND ...] with the keys "+strings.Join(status.FilterKeys, ", "))
	t.Add("FLEET command", "the same", "run "+strings.Join(fleetVerbs, ", ")+" on all nodes, and list the nodes that did not respond")
	return t
}
