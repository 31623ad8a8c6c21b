package pause

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/tds"
)

// This file compares the mappings of the nodes.

const (
	// maxLogins is how many different logins of a pause's clients each node contributes to the comparison.
	maxLogins = 16
	// maxRoutesRequest is the size of the logins in one call, in bytes. It is half the limit of a request.
	maxRoutesRequest = 512 << 10
)

// routesRequest asks for the bucket of each login.
type routesRequest struct {
	Logins []session.Client `json:"logins"`
}

type routesReply struct {
	Buckets []string `json:"buckets"` // the bucket for each login in the request
}

func (p *Pauses) handleRoutes(_ context.Context, r routesRequest) (routesReply, error) {
	var reply routesReply
	for _, who := range r.Logins {
		reply.Buckets = append(reply.Buckets, p.o.Sessions.BucketOf(who))
	}
	return reply, nil
}

func (p *Pauses) handleLogins(_ context.Context, pauses []session.Pause) ([][]session.Client, error) {
	return p.o.Sessions.LoginsOfPauses(pauses, maxLogins), nil
}

// clientLogins asks every node for the logins of each pause's clients. silent describes the nodes that
// gave no valid reply, and the logins are then incomplete.
func (p *Pauses) clientLogins(ctx context.Context, pauses []session.Pause) (logins map[session.Pause][]session.Client, silent string) {
	logins = map[session.Pause][]session.Client{}
	results := p.call(ctx, replyTimeout, topicLogins, pauses)
	for i, r := range results {
		var lists [][]session.Client
		lists, results[i].Err = decodeList[[]session.Client](r, len(pauses))
		for j, pause := range pauses {
			logins[pause] = append(logins[pause], lists[j]...)
		}
	}
	return logins, fleet.Failures(results)
}

// route is the bucket to which one node routes a login.
type route struct{ node, bucket string }

// routes asks every node where it would route each login. silent describes the nodes that gave no valid
// reply.
func (p *Pauses) routes(ctx context.Context, logins []session.Client) (routes map[session.Client][]route, silent string) {
	routes = map[session.Client][]route{}
	for len(logins) > 0 {
		var part []session.Client
		for size := 0; len(logins) > 0 && size < maxRoutesRequest; logins = logins[1:] {
			if _, asked := routes[logins[0]]; !asked {
				encoded, _ := json.Marshal(logins[0])
				routes[logins[0]] = nil
				part = append(part, logins[0])
				size += len(encoded)
			}
		}
		if len(part) == 0 {
			break
		}
		results := p.call(ctx, replyTimeout, topicRoutes, routesRequest{Logins: part})
		for i, r := range results {
			var reply routesReply
			switch results[i].Err = r.Decode(&reply); {
			case results[i].Err != nil:
			case len(reply.Buckets) != len(part):
				results[i].Err = errIncompleteReply
			default:
				for j, who := range part {
					routes[who] = append(routes[who], route{r.Node, reply.Buckets[j]})
				}
			}
		}
		silent = cmp.Or(silent, fleet.Failures(results))
	}
	return routes, silent
}

var errIncompleteReply = errors.New("incomplete reply")

// survey records where each node routes the clients of some pauses.
type survey struct {
	// clients has the logins of each pause's connected clients. They are compared too, because routes may depend on
	// more than the paused name.
	clients      map[session.Pause][]session.Client
	routes       map[session.Client][]route
	progress     map[session.Pause]moveProgress // set only by surveyMoves
	unresponsive string
}

func (p *Pauses) survey(ctx context.Context, pauses []session.Pause, withClients bool) (s survey) {
	if withClients {
		if s.clients, s.unresponsive = p.clientLogins(ctx, pauses); s.unresponsive != "" {
			return s
		}
	}
	return p.withRoutes(ctx, s, pauses)
}

// withRoutes completes a survey with each node's routes for its logins.
func (p *Pauses) withRoutes(ctx context.Context, s survey, pauses []session.Pause) survey {
	var logins []session.Client
	for _, pause := range pauses {
		logins = append(logins, s.logins(pause)...)
	}
	s.routes, s.unresponsive = p.routes(ctx, logins)
	return s
}

// logins returns a synthetic login in which only the paused name is set, and those of the pause's clients.
func (s survey) logins(pause session.Pause) []session.Client {
	logins := append([]session.Client{session.LoginOf(pause)}, s.clients[pause]...)
	for _, l := range s.progress[pause].Paths {
		if l.From != l.To { // include a rerouted login even if its client has disconnected
			logins = append(logins, l.Login)
		}
	}
	return logins
}

// disagreement describes the first login of a pause that the nodes route differently.
func (s survey) disagreement(pause session.Pause) error {
	for _, who := range s.logins(pause) {
		nodes := map[string][]string{}
		for _, r := range s.routes[who] {
			nodes[r.bucket] = append(nodes[r.bucket], r.node)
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
		if pause.Kind == session.PauseServerName {
			login = pause.String()
		}
		return fmt.Errorf("nodes disagree on where %s is routed: %s", login, strings.Join(parts, "; "))
	}
	return nil
}

// misroutesTo returns what Routing.Misroutes would if the mapping routed the tenant to the given bucket.
func misroutesTo(r *session.Routing, bucket string, tenant session.Pause, home session.Home) string {
	return (&session.Routing{Buckets: r.Buckets, Route: func(*tds.Login7) string { return bucket }}).Misroutes(tenant, home)
}

func describeBucket(id string) string {
	if id == "" {
		return "no bucket"
	}
	return "bucket " + id
}
