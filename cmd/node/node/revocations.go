package node

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cluster/fleet"
)

// When a server refuses a password, the node warns the other nodes, so that the failed logins of
// the whole fleet stay below the account lockout threshold.

const (
	// The topics of password warnings. topicRevoked says that a server has refused a password once.
	// topicRevokedV2 says that a test login has also confirmed that the password has changed. Older
	// releases know only the first topic, and assume a change after two refusals.
	topicRevoked   = "revoked.v1"
	topicRevokedV2 = "revoked.v2"
	// announceTimeout bounds the wait for other nodes. A node that misses the warning tries the password itself.
	announceTimeout = 2 * time.Second
	// maxRevocationsInFlight limits the warnings in progress; more are dropped.
	maxRevocationsInFlight = 64
)

type revocation struct {
	bucket.Revoked
	Bucket string `json:"bucket"`
}

// messagesByTopic returns the message to send for each version of the topic.
func (r revocation) messagesByTopic() map[string]revocation {
	all := map[string]revocation{}
	if r.Everywhere {
		all[topicRevokedV2] = r
	}
	r.Everywhere = false
	all[topicRevoked] = r
	return all
}

// announceRevoked warns the other nodes of a refused password. It does not block.
func (n *Node) announceRevoked(r revocation) {
	if n.revocationsInFlight.Add(1) > maxRevocationsInFlight {
		n.revocationsInFlight.Add(-1)
		return
	}
	n.workers.Go(func() {
		defer n.revocationsInFlight.Add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
		defer cancel()
		var calls sync.WaitGroup
		var failures string
		for topic, warning := range r.messagesByTopic() {
			calls.Go(func() {
				payload, err := json.Marshal(warning)
				if err != nil {
					return
				}
				if results := n.fleet.CallAll(ctx, topic, payload); topic == topicRevoked {
					failures = fleet.Failures(results)
				}
			})
		}
		calls.Wait()
		n.log.Warn("server refused a previously accepted login; it will not be retried for connected clients",
			"bucket", r.Bucket, "user", r.User, "database", r.Database, "nodes_not_warned", failures)
	})
}

func (n *Node) handleRevoked(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var r revocation
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, fmt.Errorf("invalid revocation: %w", err)
	}
	if b := n.sessions.Routing.Load().Buckets[r.Bucket]; b != nil {
		return nil, b.Governor.Tell(r.Revoked)
	}
	return nil, nil
}
