package availability

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
)

// topicReady asks a node whether it is ready, which /health/ready also tells anyone. The reply is
// readyReply, or empty.
const (
	topicReady = "ready.v1"
	readyReply = "ready"
)

const (
	releaseInterval = time.Second
	readyTimeout    = 3 * time.Second
	// settleTime is how long a peer must have been ready before idle clients are moved. The load
	// balancer must have noticed it, and after a common outage this node is about to be ready too.
	settleTime = 10 * time.Second
)

// Release lets the clients of a node that cannot serve reconnect to other nodes.
type Release struct {
	fleet     *fleet.Fleet
	sessions  *session.Server
	outage    func() *refusal.Error
	elsewhere atomic.Int32
}

// NewRelease returns a Release that answers the peers' questions. Call it before f.Start. outage
// returns the error for clients while the node cannot serve and takes no new clients, or else nil.
func NewRelease(f *fleet.Fleet, sessions *session.Server, ready func() bool, outage func() *refusal.Error) *Release {
	f.HandlePublic(topicReady, func(context.Context, string, []byte) ([]byte, error) {
		if ready() {
			return []byte(readyReply), nil
		}
		return nil, nil
	})
	return &Release{fleet: f, sessions: sessions, outage: outage}
}

// Refusal implements session.Server.Releasing.
func (r *Release) Refusal() *refusal.Error {
	if elsewhere(r.elsewhere.Load()) == nowhere {
		return nil
	}
	return r.outage()
}

// Run watches the peers during each outage of this node, until ctx ends.
func (r *Release) Run(ctx context.Context) {
	var members []string // as of the last time that the node was in the fleet
	for doubted := time.Now(); ; {
		if r.fleet.Serving() {
			members = members[:0]
			for _, s := range r.fleet.View().Sessions {
				members = append(members, s.Name())
			}
		}
		verdict := nowhere
		if r.outage() != nil && r.sessions.Connections() > 0 {
			verdict = r.askPeers(ctx, members)
		}
		r.elsewhere.Store(int32(verdict))
		if verdict != surely {
			doubted = time.Now()
		} else if why := r.outage(); why != nil && time.Since(doubted) >= settleTime {
			r.sessions.MoveIdleClients(why.Cause)
		}
		if !sleep.For(ctx, releaseInterval) {
			return
		}
	}
}

func (r *Release) askPeers(ctx context.Context, members []string) elsewhere {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	known, answers := slices.Clone(members), map[string]bool{}
	for _, result := range r.fleet.CallAll(ctx, topicReady, nil) {
		if result.Node != fleet.UnknownNodes {
			known = append(known, result.Node)
		}
		if result.Err == nil {
			answers[result.Node] = answers[result.Node] || string(result.Reply) == readyReply
		}
	}
	answers[r.sessions.Node] = false // also if the call to this node has timed out
	return judgePeers(known, answers)
}
