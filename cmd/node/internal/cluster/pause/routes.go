package pause

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
)

// This file compares the mappings of the nodes.

// maxLogins is how many different logins of paused clients each node contributes to the comparison.
const maxLogins = 16

type routesRequest struct {
	Pause  session.Pause    `json:"pause"`
	Logins []session.Client `json:"logins"`
}

type routesReply struct {
	Buckets []string         `json:"buckets"` // the bucket for each login in the request
	Logins  []session.Client `json:"logins"`  // the logins of the node's own paused clients

	node string
}

func (p *Pauses) handleRoutes(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var r routesRequest
	if err := json.Unmarshal(payload, &r); err != nil {
		return nil, err
	}
	var reply routesReply
	if len(r.Logins) == 0 {
		reply.Logins = p.o.Sessions.PausedLogins(r.Pause, maxLogins)
	}
	for _, who := range r.Logins {
		reply.Buckets = append(reply.Buckets, p.o.Sessions.BucketOf(who))
	}
	return json.Marshal(reply)
}

// routes asks every node one of two questions. If logins is empty, each node lists the logins of its
// clients that match the pause. Otherwise each node returns the bucket to which it would route each
// login. silent describes the nodes that gave no valid reply.
func (p *Pauses) routes(ctx context.Context, pause session.Pause, logins []session.Client) (replies []routesReply, silent string) {
	request, _ := json.Marshal(routesRequest{pause, logins})
	results := p.call(ctx, replyTimeout, topicRoutes, request)
	for i, r := range results {
		reply := routesReply{node: r.Node}
		switch results[i].Err = decodeReply(r, &reply); {
		case results[i].Err != nil:
		case len(reply.Buckets) != len(logins):
			results[i].Err = errors.New("incomplete reply")
		default:
			replies = append(replies, reply)
		}
	}
	return replies, fleet.Failures(results)
}

// survey records where each node routes the clients of a pause.
type survey struct {
	// logins begins with a synthetic login in which only the paused name is set. The logins of
	// connected clients follow, because routes may depend on other fields too.
	logins       []session.Client
	replies      []routesReply
	unresponsive string
}

func (p *Pauses) survey(ctx context.Context, pause session.Pause, withClients bool) (s survey) {
	s.logins = []session.Client{session.LoginOf(pause)}
	if withClients {
		if s.replies, s.unresponsive = p.routes(ctx, pause, nil); s.unresponsive != "" {
			return survey{unresponsive: s.unresponsive}
		}
		for _, r := range s.replies {
			s.logins = append(s.logins, r.Logins...)
		}
	}
	s.replies, s.unresponsive = p.routes(ctx, pause, s.logins)
	return s
}

// disagreement describes the first login that the nodes route differently.
func (s survey) disagreement() error {
	for i, who := range s.logins {
		nodes := map[string][]string{}
		for _, r := range s.replies {
			nodes[r.Buckets[i]] = append(nodes[r.Buckets[i]], r.node)
		}
		if len(nodes) < 2 {
			continue
		}
		var parts []string
		for _, bucket := range slices.Sorted(maps.Keys(nodes)) {
			parts = append(parts, describeBucket(bucket)+" on "+strings.Join(nodes[bucket], ", "))
		}
		login := fmt.Sprintf("database %q", who.Database)
		if who.User != "" {
			login += fmt.Sprintf(" of user %q", who.User)
		}
		return fmt.Errorf("nodes disagree on where %s is routed: %s", login, strings.Join(parts, "; "))
	}
	return nil
}

func describeBucket(id string) string {
	if id == "" {
		return "no bucket"
	}
	return "bucket " + id
}
