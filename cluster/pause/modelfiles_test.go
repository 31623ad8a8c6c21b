package pause

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/tds"
)

// files is a node's configuration. Buckets are indexes into modelBuckets.
type files struct {
	listedBy [4]int // the bucket that lists each of modelTenants; -1 for none
	host     [3]int // how often each bucket's server was replaced
	billing  string // the bucket of the billing application's route, or ""
}

// filesNode is a node that uses its own address for each server.
type filesNode struct {
	*testNode
	files    files
	table    *routing.Table
	monitor  agreement.Monitor
	loggedIn map[string]func(remote, name string)
}

// load applies configuration files, unless a reload refuses them.
func (n *filesNode) load(f files) bool {
	c := configs.Defaults()
	c.DefaultBucket, c.CombineRoutes, c.Routes = "old", new(true), []configs.Route{{AppName: "billing", Bucket: f.billing}}
	for i, id := range modelBuckets {
		c.Buckets = append(c.Buckets, configs.Bucket{ID: id, Host: fmt.Sprint(id, f.host[i], ".", n.name)})
	}
	for i, b := range f.listedBy {
		if b >= 0 {
			c.Buckets[b].Databases = append(c.Buckets[b].Databases, modelTenants[i])
		}
	}
	table, buckets := routing.NewTable(c, nil), map[string]*session.Bucket{}
	if n.table != nil && routing.Compare(n.table, table).Check(0) != nil {
		return false
	}
	for _, b := range c.EffectiveBuckets() {
		buckets[b.ID], n.loggedIn[b.ID] = &session.Bucket{ID: b.ID, Server: b.Addr()}, n.monitor.Servers.Track(b)
	}
	n.files, n.table = f, table
	n.sessions.Routing.Store(&session.Routing{Buckets: buckets, Route: func(l *tds.Login7) string { return table.Resolve(routing.Login(l)).Bucket }})
	return true
}

// write returns the server that a client's write reaches, or "" if it waits.
func (n *filesNode) write(who session.Client) string {
	if n.sessions.HoldOf(who) != "" {
		return ""
	}
	to := n.table.Resolve(configs.Login{Database: who.Database, AppName: who.App, ServerName: who.Server})
	server, _, _ := strings.Cut(to.Server, ".")
	n.loggedIn[to.Bucket](to.Server, server)
	return server
}

type filesModel struct {
	*model
	fleet    [3]*filesNode
	versions []files // the last version is the intended one
	now      time.Time
}

// If the nodes' configuration files keep sending a tenant's writes to two servers, every node
// reports a difference. Nodes with equal files report none.
func TestModelOfFiles(t *testing.T) {
	t.Parallel()
	coverage := map[string]int{}
	for seed := range cmp.Or(*modelSeeds, 5) {
		m := filesModel{model: &model{world: &world{t: t}, rng: rand.New(rand.NewPCG(seed, 2)), coverage: coverage}, versions: []files{{billing: "old"}}, now: time.Now()}
		m.note("seed", seed)
		for i := range m.fleet {
			m.restart(i, m.versions[0])
		}
		for range 60 {
			m.step()
			m.check()
		}
	}
	for _, event := range []string{"move", "address", "route", "refused reload", "split", "equal"} {
		if coverage[event] == 0 {
			t.Errorf("no schedule had: %s", event)
		}
	}
	t.Log(coverage)
}

// restart replaces a node with one that has no state, as a rollout does.
func (m *filesModel) restart(i int, f files) {
	if m.fleet[i] != nil {
		m.fleet[i].stop()
	}
	n := &filesNode{testNode: m.start(fmt.Sprint("n", i)), loggedIn: map[string]func(string, string){}}
	n.monitor = agreement.Monitor{Table: func() *routing.Table { return n.table }, CallAll: n.CallAll, Log: slog.New(slog.DiscardHandler)}
	n.Handle(agreement.Topic, n.monitor.ServeDigest)
	n.load(f)
	n.polled()
	m.fleet[i] = n
}

func (m *filesModel) give(i int, f files) {
	m.note("files", i, f)
	if m.rng.IntN(4) == 0 {
		m.restart(i, f)
	} else if !m.fleet[i].load(f) {
		m.note("refused reload")
	}
}

// deploy gives most nodes new files.
func (m *filesModel) deploy(event string, f files) {
	m.note(event)
	m.versions = append(m.versions, f)
	for i := range m.fleet {
		if m.rng.IntN(6) > 0 {
			m.give(i, f)
		}
	}
}

func (m *filesModel) step() {
	f, tenant, bucket := m.versions[len(m.versions)-1], m.rng.IntN(len(modelTenants)), m.rng.IntN(len(modelBuckets))
	switch m.rng.IntN(7) {
	case 0:
		p := database(modelTenants[tenant])
		wantError(m.t, m.fleet[1].pause(p), "")
		f.listedBy[tenant] = bucket
		m.deploy("move", f)
		wantError(m.t, m.fleet[1].resumeAs(resumeOne{Pause: p, To: modelBuckets[bucket], Force: true}), "")
	case 1:
		f.host[bucket]++
		m.deploy("address", f)
	case 2:
		f.billing = choose(m.model, []string{"old", ""})
		m.deploy("route", f)
	case 3: // an edit on one node, without a pause
		f.listedBy[tenant] = bucket - 1
		m.give(0, f)
	case 4:
		m.give(m.rng.IntN(len(m.fleet)), choose(m.model, m.versions))
	default:
		m.deploy("repair", f)
	}
}

func (m *filesModel) check() {
	split, equal := "", true
	for _, tenant := range modelTenants {
		servers := map[string]bool{"": true}
		for _, n := range m.fleet {
			servers[n.write(session.Client{Database: tenant})] = true
			servers[n.write(session.Client{Database: tenant, App: "billing"})] = true
		}
		if len(servers) > 2 {
			split = tenant
			m.note("split", tenant, servers)
		}
	}
	for _, n := range m.fleet {
		equal = equal && n.files == m.fleet[0].files
	}
	if equal { // log in on every node first: until then, an edited address is reported as a difference
		m.note("equal")
		for _, n := range m.fleet {
			for _, id := range modelBuckets {
				n.write(session.Client{Server: id})
			}
		}
	}
	before := m.now
	m.now = m.now.Add(agreement.Grace)
	for _, n := range m.fleet {
		n.monitor.Poll(m.t.Context(), before)
		n.monitor.Poll(m.t.Context(), m.now)
		switch report := agreement.Describe(n.monitor.PersistentDifferences()); {
		case split != "" && report == "":
			m.fail("writes to %s reach two servers, but %s reports nothing", split, n.name)
		case equal && report != "":
			m.fail("the files are equal, but %s reports: %s", n.name, report)
		}
	}
}
