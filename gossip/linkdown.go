package gossip

import (
	"fmt"
	"time"
)

// downAfter is how long the link to a live peer may be down before it is reported. A
// node takes a few seconds to start or stop.
const downAfter = 10 * time.Second

// unreachableReason returns the last error if the link has been down for downAfter. It
// returns "" otherwise, or if there was no recent attempt.
func (p *peer) unreachableReason(now time.Time) string {
	p.errMu.Lock()
	defer p.errMu.Unlock()
	if p.connected.Load() || p.downSince.IsZero() || now.Sub(p.errAt) > idlePeerRetention || now.Sub(p.downSince) < downAfter {
		return ""
	}
	return p.lastErr.Error()
}

// noteUnreachable reports peers that gossip considers alive but whose link is down.
// Nothing else would reveal the failure until the link is needed.
func (l *Links) noteUnreachable(now time.Time) {
	var down []Problem
	l.mu.Lock()
	for id, p := range l.peers {
		if why := p.unreachableReason(now); why != "" && (l.cfg.Alive == nil || l.cfg.Alive(id)) {
			down = append(down, Problem{Kind: LinkDown, Subject: id, Text: fmt.Sprintf("no link to %s: %s", sanitize(id), sanitize(why))})
		}
	}
	l.mu.Unlock()
	if l.problems.replace([]Kind{LinkDown}, down, now) {
		for _, p := range down {
			l.log.Warn("gossip: "+p.Text, "kind", string(p.Kind), "subject", p.Subject)
		}
	}
}
