package node

import (
	"net/url"
	"path/filepath"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cmd/node/internal/fleet"
	"sluice.internal/sluice.git/cmd/node/internal/pause"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// attachPauses connects the node's pauses to its sessions and its fleet.
func (n *Node) attachPauses() error {
	name := url.PathEscape(n.cfg.Proxy.InstanceID)
	o := pause.Options{
		Sessions: n.sessions, Fleet: n.fleet, Log: n.log.Logger,
		Vacate: func(database string) { n.vacateHere(fleet.Vacancy{Address: everyServer, Database: database}) }, KeepVacant: n.keepVacant,
		FindDatabase: func(name string) (bool, string) { return n.routes().FindDatabase(name) },
		FindUser:     func(name string) (bool, string) { return n.routes().FindUser(name) },
	}
	if n.fleet.Alone() {
		o.Store = n.stateFile(name + ".pauses")
	} else {
		o.Store, o.MovesStore = n.fleet.Register("pauses"), n.fleet.Register("moves")
		name = url.PathEscape(n.cfg.Gossip.ClusterName) + "-" + name // one fleet's moves must not reach another
	}
	o.Copy = n.stateFile(name + ".moves")
	return n.pauses.Attach(o)
}

func (n *Node) stateFile(name string) pause.File {
	if n.cfg.Limits.StateDir == "" {
		return ""
	}
	return pause.File(filepath.Join(n.cfg.Limits.StateDir, "sluice-"+name))
}

// placed returns session.Routing.Placed for the current router and a directory.
func (n *Node) placed(directory configs.DirectoryLookup) func(*tds.Login7) bool {
	if n.firstRouter == nil {
		n.firstRouter = n.router
	}
	first, router := n.firstRouter, n.router
	return func(l *tds.Login7) bool {
		now := router.Route(asLogin(l), directory)
		if now.By == configs.ByDirectory {
			return true
		}
		was := first.Route(asLogin(l), nil).Bucket
		return was != "" && was != now.Bucket
	}
}

// keepVacant keeps the buckets whose min_idle connections are in a database from opening them.
func (n *Node) keepVacant(database string) {
	for _, rb := range n.bucketList() {
		if strings.EqualFold(rb.warmDatabase, database) {
			_ = rb.Governor.Tell(bucket.Vacate{Database: database})
		}
	}
}
