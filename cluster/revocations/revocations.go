// Package revocations warns the other nodes when a server refuses a password, so that the failed logins of the whole
// fleet stay below the account lockout threshold.
package revocations

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
)

// The topics of password warnings.
const (
	RefusedTopic   = "revoked.v1" // a server has refused a password once
	ConfirmedTopic = "revoked.v2" // a test login has confirmed that the password has changed
)

const (
	// announceTimeout bounds the wait for other nodes. A node that misses the warning tries the password itself.
	announceTimeout = 2 * time.Second
	// maxInFlight limits the warnings in progress; more are dropped.
	maxInFlight = 64
)

type warning struct {
	bucket.Revoked
	Bucket string `json:"bucket"`
}

// Relay sends and receives a node's warnings.
type Relay struct {
	Sessions *session.Server
	CallAll  fleet.CallFunc
	Workers  *sync.WaitGroup // runs the calls
	Log      *slog.Logger

	inFlight atomic.Int32
}

// Announce warns the other nodes of a refused password. It does not block.
func (r *Relay) Announce(bucketID string, revoked bucket.Revoked) {
	if r.inFlight.Add(1) > maxInFlight {
		r.inFlight.Add(-1)
		return
	}
	topic := RefusedTopic
	if revoked.Everywhere {
		topic = ConfirmedTopic
	}
	r.Workers.Go(func() {
		defer r.inFlight.Add(-1)
		failures := fleet.Failures(r.CallAll.JSON(context.Background(), announceTimeout, topic, warning{revoked, bucketID}))
		r.Log.Warn("server refused a previously accepted login; it will be retried at most once for connected clients",
			"bucket", bucketID, "user", revoked.User, "database", revoked.Database, "nodes_not_warned", failures)
	})
}

// Serve handles both topics.
func (r *Relay) Serve(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var w warning
	if err := json.Unmarshal(payload, &w); err != nil {
		return nil, fmt.Errorf("invalid revocation: %w", err)
	}
	if b := r.Sessions.Routing.Load().Buckets[w.Bucket]; b != nil {
		return nil, b.Governor.Tell(w.Revoked)
	}
	return nil, nil
}
