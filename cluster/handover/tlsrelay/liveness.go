package tlsrelay

import (
	"sync"

	"sluice.internal/sluice.git/internal/netio/liveness"
)

// Only the relay has the client's TCP socket, so it must notice a vanished client. It does not know what the
// session holds, and so watches every response.

// link is a pipe's state in the relay's watchdog.
type link struct {
	mu      sync.Mutex
	mark    liveness.WatchState
	sending bool
}

// heard records that the client has sent data.
func (p *pipe) heard() {
	p.link.mu.Lock()
	defer p.link.mu.Unlock()
	p.relay.links.Heard(p, &p.link.mark)
}

// setSending records the start or the end of a write to the client.
func (p *pipe) setSending(sending bool) {
	p.link.mu.Lock()
	defer p.link.mu.Unlock()
	p.link.sending = sending
	p.relay.links.Watch(p, &p.link.mark)
}

// CheckLink implements liveness.Client.
func (p *pipe) CheckLink(v *liveness.Visit) liveness.Verdict {
	p.link.mu.Lock()
	defer p.link.mu.Unlock()
	need := liveness.UntilDelivered
	switch {
	case p.closed.Load():
		need = liveness.NotNeeded
	case p.link.sending:
		need = liveness.Ongoing
	}
	return v.Check(&p.link.mark, p.socket, need)
}

// Vanished implements liveness.Client. The session sees an ordinary disconnect.
func (p *pipe) Vanished() {
	liveness.Discard(p.socket)
	p.close()
}
