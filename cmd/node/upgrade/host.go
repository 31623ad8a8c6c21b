package upgrade

import (
	"context"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/routing"
)

// Host is what an upgrade needs from its node, beyond the components that status.Node provides.
type Host interface {
	// CheckNewPorts fails if another program listens on one of the ports that the node does not have. listen is
	// Layout.Listen.
	CheckNewPorts(listen map[string]string) error
	// ReleasePorts permanently stops accepting clients and HTTP requests. The result waits briefly for the HTTP
	// requests in progress, one of which may be the request for the upgrade.
	ReleasePorts() (awaitRequests func())
	// Files returns the process's limit of file descriptors, or 0 for unlimited, and how many are used or reserved.
	Files() (limit, used int)

	// CheckFiles returns the redirects that a new process would cause with the present files, and the history
	// for that process. It fails if confirm_redirects or confirm_new_hosts forbids the upgrade, or if a server rejects a changed
	// bucket login or fails changed TLS settings.
	CheckFiles(context.Context) ([]routing.Redirect, routing.History, error)
	// ReloadReplaced reloads a process that an upgrade has replaced. It leaves min_idle to the serving process, and
	// returns only the warnings about this process's own connections.
	ReloadReplaced(routing.Consent) (warnings []string, err error)
	// FormerServers returns the buckets that still have connections to a former address.
	FormerServers() resident.FormerServers

	// DrainPatiently disconnects only the clients that support session recovery, for up to shutdown_patience. It
	// returns early when busy returns false and no slot is lent.
	DrainPatiently(busy func() bool)
	// Drain drains this process's clients, and closes the node. It stops waiting when abort returns true. The result
	// reports whether the servers confirmed the end of all connections.
	Drain(times lifecycle.DrainTimes, abort func() bool) (closedAtServers bool)
}

// Startup starts the node of a new process in stages, so that the old process can keep serving if one fails.
type Startup interface {
	// Open opens the ports and joins the ledger, but accepts nothing.
	Open() error
	// AwaitReady waits until the node could serve a client. If ctx ends first, it returns what the node lacks.
	AwaitReady(ctx context.Context) error
	// Activate begins to accept clients.
	Activate()
	// Close closes the node at any stage.
	Close()
}
