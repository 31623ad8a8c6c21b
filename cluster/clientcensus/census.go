// Package clientcensus finds the connected clients that a change of the routing may redirect, on one node or
// on all. It reads the list of sessions only when a change of a used name is checked, so requests do no work for it.
package clientcensus

import (
	"cmp"
	"context"
	"hash/fnv"
	"log/slog"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
)

// Topic is the topic of the call between nodes.
const Topic = "census.v1"

const (
	// callTimeout is short, because a paused tenant or a login with a new name may wait for the change.
	callTimeout = 3 * time.Second
	// pageSize keeps a reply below the limit of a call, unless most names are of nearly the maximum length.
	pageSize = 20_000
	maxPages = 32
)

// request asks for the groups whose hash leaves the remainder Page when divided by Pages.
type request struct {
	Scope routing.Scope `json:"scope"`
	Page  int           `json:"page"`
	Pages int           `json:"pages"`
}

type reply struct {
	routing.AffectedClients
	// Pages is set instead of the groups if the request has too few pages for them.
	Pages int `json:"pages,omitempty"`
}

// Counter implements routing.Clients.
type Counter struct {
	Sessions      *session.Server
	Used          *UsedNames      // what Sessions.NamesUsed has reported
	PausedBuckets func() []string // returns the ids of the buckets that this process has paused
	CallAll       fleet.CallFunc
	Alone         bool // the node has no fleet
	Log           *slog.Logger
}

// Paused implements routing.Clients.
func (c *Counter) Paused(g routing.ClientGroup) bool { return c.pauseTest()(g) }

// pauseTest ignores the pauses of buckets, because they do not hold a client that gets another bucket.
func (c *Counter) pauseTest() func(routing.ClientGroup) bool {
	everyone := c.Sessions.HoldOf(session.Client{}) // a node that cannot read the list of pauses holds all clients
	return func(g routing.ClientGroup) bool {
		why := c.Sessions.HoldOf(clientOf(g.Login))
		return why != "" && why != everyone
	}
}

func clientOf(l configs.Login) session.Client {
	return session.Client{User: l.User, UserAlias: l.UserAlias, Database: l.Database, App: l.AppName, Server: l.ServerName, ReadOnly: l.ReadOnly}
}

// loginOf returns the fields of a connected client that routes are matched with.
func loginOf(n resident.Names) configs.Login {
	return configs.Login{ServerName: session.ServerHost(n.Server), Database: n.Database, User: n.User, UserAlias: n.UserAlias, AppName: n.App, ReadOnly: n.ReadOnly}
}

// local returns the clients of this process.
func (c *Counter) local(scope routing.Scope) routing.AffectedClients {
	census := routing.AffectedClients{ByBucket: map[string]int{}}
	if scope.OnlyGroups && !c.Used.mayCover(scope) {
		return census
	}
	groups := map[routing.ClientGroup]int{}
	clients := c.Sessions.ResidentsWith(func(n resident.Names) bool { return !scope.OnlyGroups || scope.Covers(loginOf(n)) })
	if scope.Unpaused {
		census.Unpaused = c.countUnpaused(clients)
	}
	for _, client := range clients {
		for i, l := range client.Logins() {
			if i == 0 {
				census.ByBucket[configs.FoldName(l.Bucket)]++
			}
			if login := loginOf(l.Names); scope.Covers(login) {
				groups[routing.ClientGroup{Login: login, Bucket: l.Bucket, Entered: i > 0}]++
			}
		}
	}
	paused := c.pauseTest()
	for g, count := range groups {
		g.Clients = count
		g.Bucket = cmp.Or(c.Sessions.BucketOf(clientOf(g.Login)), g.Bucket) // an idle client follows a move only at its next request
		if !paused(g) {
			census.Groups = append(census.Groups, g)
		}
	}
	return census
}

// countUnpaused returns Census.Unpaused for this process. Only the pause of a bucket counts. That of a database or a
// user applies on every server, so it does not show which bucket the operator means.
func (c *Counter) countUnpaused(clients []resident.Client) map[string]int {
	groups := map[routing.ClientGroup]int{}
	for _, client := range clients {
		if !client.Console {
			groups[routing.ClientGroup{Login: loginOf(client.Login.Names), Bucket: client.Login.Bucket}]++
		}
	}
	counts, awaitsMove := map[string]int{}, c.pauseTest()
	for g, count := range groups {
		if !awaitsMove(g) { // an idle client follows a finished move only at its next request
			g.Bucket = cmp.Or(c.Sessions.BucketOf(clientOf(g.Login)), g.Bucket)
		}
		counts[configs.FoldName(g.Bucket)] += count
	}
	for _, id := range c.PausedBuckets() {
		delete(counts, configs.FoldName(id))
	}
	return counts
}

// Serve handles Topic.
func (c *Counter) Serve(_ context.Context, r request) (reply, error) {
	return page(c.local(r.Scope), r), nil
}

func page(all routing.AffectedClients, r request) reply {
	pages := max(r.Pages, 1)
	if needed := (len(all.Groups) + pageSize - 1) / pageSize; needed > 1 && pages == 1 {
		return reply{Pages: needed}
	}
	all.Groups = slices.DeleteFunc(all.Groups, func(g routing.ClientGroup) bool {
		h := fnv.New32a()
		_, _ = h.Write([]byte(g.Login.Database + g.Login.User + g.Login.ServerName + g.Login.AppName)) // writing to a hash never fails
		return int(h.Sum32()>>8)%pages != r.Page
	})
	if r.Page > 0 {
		all.ByBucket = nil
		all.Unpaused = nil
	}
	return reply{AffectedClients: all}
}

// Census implements routing.Clients. A node that does not respond is left out, so that its failure blocks no change.
// That node still checks its own clients.
func (c *Counter) Census(ctx context.Context, scope routing.Scope, everywhere bool) routing.AffectedClients {
	if !everywhere {
		census := c.local(scope)
		census.OneNode = !c.Alone
		return census
	}
	census, pages, failures := c.gather(ctx, scope, 1)
	if pages > 1 {
		census, _, failures = c.gather(ctx, scope, min(pages, maxPages))
	}
	if failures == "" {
		return census
	}
	c.Log.Warn("failed to count the clients of some nodes; their redirects are not detected here", "nodes", failures)
	// The failure may be this process's own, so add those of its clients that no reply has shown.
	own := c.local(scope)
	seen := map[configs.Login]bool{}
	for _, g := range census.Groups {
		seen[g.Login] = true
	}
	census.Groups = append(census.Groups, slices.DeleteFunc(own.Groups, func(g routing.ClientGroup) bool { return seen[g.Login] })...)
	for id, count := range own.ByBucket {
		census.ByBucket[id] = max(census.ByBucket[id], count)
	}
	for id, count := range own.Unpaused {
		census.Unpaused[id] = max(census.Unpaused[id], count)
	}
	return census
}

// gather asks all processes for each page. needed is the number of pages that some process requires instead, or 0.
func (c *Counter) gather(ctx context.Context, scope routing.Scope, pages int) (census routing.AffectedClients, needed int, failures string) {
	census = routing.AffectedClients{ByBucket: map[string]int{}, Unpaused: map[string]int{}}
	for page := range pages {
		results := c.CallAll.JSON(ctx, callTimeout, Topic, request{scope, page, pages})
		for i, result := range results {
			var r reply
			results[i].Err = result.Decode(&r)
			needed = max(needed, r.Pages)
			census.Groups = append(census.Groups, r.Groups...)
			for id, count := range r.ByBucket {
				census.ByBucket[id] += count
			}
			for id, count := range r.Unpaused {
				census.Unpaused[id] += count
			}
		}
		failures = cmp.Or(failures, fleet.Failures(results))
	}
	return census, needed, failures
}
