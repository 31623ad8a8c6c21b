package client

import (
	"sync/atomic"

	"sluice.internal/sluice.git/analysis/storedcode"
)

// CodeChanges is notified of the databases in which the session-pooled clients of a bucket may have
// changed stored code.
type CodeChanges struct {
	// Wanted is set once any node may cache the bucket's stored code. Until then no request is scanned.
	Wanted atomic.Bool
	// Changed is called for each change. It must not block.
	Changed func(storedcode.Change)
}

// CurrentDatabase returns the name of the client's current database as last recorded, "" if it is not known.
func (g *Pass) CurrentDatabase() string {
	switch w := g.loadPlaces(); {
	case w.current != "":
		return w.current
	case w.hasHome:
		return w.all[0].Name
	}
	return g.conn.hello.database
}
