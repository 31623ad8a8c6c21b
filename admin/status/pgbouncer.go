package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
)

// This file has the SHOW tables that correspond to PgBouncer's.

func showDatabases(_ context.Context, n *Node, q Query) Table {
	t := NewTable("name", "bucket", "host", "port:i", "force_user", "pool_mode", "min_pool_size:i", "max_connections:i", "current_connections:i", "waiting:i", "paused:b", "disabled:b")
	routes := n.Routing.Table()
	wanted, searches := q.Where.Value("database")
	for _, b := range n.bucketsNamed(q.Bucket) {
		if id, ok := q.Where.Value("bucket"); ok && !strings.EqualFold(id, b.ID) {
			continue
		}
		s, _ := routes.Router.Config().Bucket(b.ID)
		h := b.Health()
		for _, name := range databasesOf(routes, s, wanted) {
			switch {
			case searches && !(Term{"database", wanted}).matches(name):
			case len(t.Rows) == MaxRows:
				t.LeftOut++
			default:
				t.Add(name, b.ID, s.Host, s.Port, s.Username, string(s.Pooling), s.MinIdle, h.Limit, h.Open, h.Waiting, h.Paused, h.Off)
			}
		}
	}
	return t
}

// databasesOf returns the names that SHOW DATABASES lists for bucket b: its configured databases, plus
// one entry such as "(25 in the directory)". The last argument is the database that the query asks
// for. If the directory maps that database to b, it is the only name returned.
func databasesOf(r *routing.Table, b configs.EffectiveBucket, wanted string) []string {
	switch {
	case r.Directory == nil && len(b.Databases) == 0:
		return []string{"*"} // any database that clients request
	case r.Directory == nil:
		return b.Databases
	}
	if id, _ := r.Directory.Mapping.Lookup(wanted); strings.EqualFold(id, b.ID) && r.Router.Config().Directory.Key == configs.DirectoryByDatabase {
		return []string{wanted}
	}
	return append(b.Databases, fmt.Sprintf("(%d in the directory)", r.Directory.Mapping.Count(b.ID)))
}

// maxUsers limits the distinct logins in a list, because clients can send any name.
const maxUsers = 10_000

// othersLabel is the label for all names beyond a list's limit.
const othersLabel = "(others)"

func showUsers(_ context.Context, n *Node, q Query) Table {
	type user struct {
		name string
		in   map[string]int // number of clients in each state
		all  int
	}
	known := map[string]*user{}
	wanted, one := q.Where.Value("user")
	n.eachClient(func(s session.Standing) {
		if q.Bucket != "" && s.Tenant.Bucket != q.Bucket || one && !(Term{"user", wanted}).matches(s.Tenant.Login) {
			return
		}
		key := configs.FoldName(s.Tenant.Login)
		if known[key] == nil && len(known) >= maxUsers {
			key = othersLabel
		}
		u := known[key]
		if u == nil {
			u = &user{name: s.Tenant.Login, in: map[string]int{}}
			if key == othersLabel {
				u.name = key
			}
			known[key] = u
		}
		u.all++
		if s.Asks {
			s.State = "waiting"
		}
		u.in[s.State]++
	})
	t := NewTable("user", "clients:i", "waiting:i", "busy:i", "idle_in_transaction:i", "idle:i", "login:i")
	for _, u := range known {
		t.Add(u.name, u.all, u.in["waiting"], u.in["busy"], u.in["idle_in_transaction"], u.in["idle"], u.in["login"])
	}
	slices.SortFunc(t.Rows, func(a, b []any) int { return strings.Compare(Text(a[0]), Text(b[0])) })
	t.keepHighest(max(q.Rows, 1), "clients")
	return t
}

func showSockets(ctx context.Context, n *Node, q Query) Table {
	t := NewTable("type", "address", "phase", "client:i", "spid:i", "bucket", "user", "database", "app")
	found, more := n.clients(ctx, q)
	for _, c := range found {
		t.Add("client", c.Client, c.Phase, uint64(c.ID), nullIfZero(c.BackendPID), c.Bucket, c.User, c.Database, c.App)
	}
	servers := q
	servers.Where = q.Where.Without("address") // the filter means a client's address, but backend rows show the server's
	all := showBackends(ctx, n, servers)
	all.keep(servers.Where)
	all.Truncate(max(q.Rows, 1))
	t.LeftOut = more + all.LeftOut
	address := map[string]string{}
	for _, b := range n.Buckets() {
		address[b.ID] = b.Address
	}
	at := all.column
	for _, r := range all.Rows {
		t.Add("server", address[Text(r[0])], r[at("state")], r[at("client")], r[at("spid")], r[0], r[at("user")], r[at("database")], r[at("app")])
	}
	return t
}
