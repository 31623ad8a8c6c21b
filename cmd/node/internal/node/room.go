package node

import (
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
)

// room decides whether the node can admit another client. It reserves file descriptors for
// backends, the HTTP ports, Redis and peers, and for sending errors to rejected clients.
type room struct {
	clients int // maximum clients; 0: unlimited
	files   int // maximum file descriptors; 0: unlimited

	lastError time.Time // when an error was last logged
	errors    int       // errors suppressed since lastError
}

const (
	// filesElsewhere is the number of descriptors needed regardless of clients, with a margin.
	filesElsewhere = 96
	// toldAtOnce limits the rejected clients that are sent an error concurrently. Others are just
	// closed.
	toldAtOnce = 32
	// acceptErrorEvery is how often a failing accept is logged.
	acceptErrorEvery = 10 * time.Second
)

// refuses returns why another client cannot be admitted with these numbers of clients and backends,
// or nil. tell means that the client can be sent the error.
func (r *room) refuses(clients, backends int) (why *refusal.Error, tell bool) {
	if r.clients > 0 && clients >= r.clients {
		return &refusal.Error{Cause: refusal.TooManyClients, Detail: fmt.Sprintf("proxy.max_client_connections is %d", r.clients)}, clients < r.clients+toldAtOnce
	}
	if r.files > 0 {
		if left := r.files - filesElsewhere - clients - backends; left <= toldAtOnce {
			return &refusal.Error{Cause: refusal.OutOfFiles, Detail: fmt.Sprintf("the limit is %d", r.files)}, left > 0
		}
	}
	return nil, false
}

// failed reports whether to log a failed accept, and how many failures were suppressed.
func (r *room) failed(now time.Time) (log bool, more int) {
	if now.Sub(r.lastError) < acceptErrorEvery {
		r.errors++
		return false, 0
	}
	more, r.errors, r.lastError = r.errors, 0, now
	return true, more
}

// backends is how many connections to servers are open. It takes no lock, so that a reload does not
// delay new clients.
func (n *Node) backends() (open int) {
	for _, g := range *n.gauges.Load() {
		open += int(g.Open.Load())
	}
	return open
}
