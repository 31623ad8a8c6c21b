package pause

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
	"sluice.internal/sluice.git/tds"
)

var modelSeeds = flag.Uint64("model.seeds", 0, "schedules of TestModel; 0: a few")

// The model uses real code for Pauses, for the gate that holds a session's requests, for the router,
// and for names that disappear from the directory. It simulates the ledger's list of nodes, the
// network, Redis and the disks. Every server accepts every write.
//
// The safety guarantee makes one assumption, which the model never breaks: when Redis loses data, some
// up-to-date node keeps its copy. That node either runs until it has repaired Redis, or restarts from
// its disk together with the other nodes.

// modelTenants are in the order of the directory file. The first never moves.
var (
	modelTenants = []string{"app0", "app1", "app2", "app3"}
	modelBuckets = []string{"old", "new", "third"}
)

// machine holds the state that outlasts a node's processes.
type machine struct {
	disk    []byte
	file    map[string]string // the content of the tenant directory file
	mapping map[string]string // the mapping in force, which is also saved
	procs   []*testNode       // the last process accepts clients; an earlier one is draining
	frozen  bool
}

type model struct {
	*world
	rng      *rand.Rand
	router   *rules.Router
	reroutes func(name, bucket string) bool
	machines []*machine
	started  int

	home     map[string]string   // where each tenant's data is
	exports  []map[string]string // every version of the directory
	copying  map[string]bool     // tenants for which PAUSE has succeeded, and RESUME has not
	copied   map[string]bool     // the tenant's data was copied during this pause
	damaged  bool                // Redis has lost data, and has not been repaired
	history  []string
	coverage map[string]int
}

func TestModel(t *testing.T) {
	t.Parallel()
	seeds, coverage := uint64(100), map[string]int{}
	if testing.Short() || raceEnabled {
		seeds = 10
	}
	for seed := range cmp.Or(*modelSeeds, seeds) {
		synctest.Test(t, func(t *testing.T) {
			m := newModel(t, seed, coverage)
			for range 250 {
				m.step()
				m.check()
			}
			m.heal()
		})
	}
	for _, event := range []string{"move", "forced resume", "resume without Redis", "held", "wakes excluded", "Redis loss", "blackout", "upgrade", "kept name"} {
		if coverage[event] == 0 {
			t.Errorf("no schedule had: %s", event)
		}
	}
	t.Log(coverage)
}

func newModel(t *testing.T, seed uint64, coverage map[string]int) *model {
	t.Helper()
	c := configs.Defaults()
	c.DefaultBucket, c.Routes = "old", []configs.Route{{AppName: "billing", Bucket: "old"}}
	for _, id := range modelBuckets {
		c.Buckets = append(c.Buckets, configs.Bucket{ID: id, Host: id})
	}
	m := &model{
		world: &world{t: t, limit: int(seed % 2)}, rng: rand.New(rand.NewPCG(seed, 1)), router: rules.NewRouter(c), reroutes: directory.Reroutes(c),
		home:    map[string]string{"app0": "third", "app1": "old", "app2": "old", "app3": "new"},
		copying: map[string]bool{}, copied: map[string]bool{}, coverage: coverage, history: []string{fmt.Sprint("seed ", seed)},
	}
	m.exports = append(m.exports, maps.Clone(m.home))
	for range 3 {
		box := &machine{file: m.exports[0]}
		m.machines = append(m.machines, box)
		m.boot(box).polled()
	}
	return m
}

func choose[T any](m *model, all []T) T { return all[m.rng.IntN(len(all))] }

func (m *model) note(event string, details ...any) {
	m.coverage[event]++
	m.history = append(m.history, fmt.Sprint(event, " ", details))
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s\n%s", strings.Join(m.history, "\n"), fmt.Sprintf(format, args...))
}

// read reads a machine's directory file, and returns the routing.
func (m *model) read(box *machine) func(*tds.Login7) string {
	mapping := directory.KeepMissing(maps.All(box.mapping), func(name string) bool { return box.file[name] != "" }, m.reroutes)
	m.coverage["kept name"] += len(mapping)
	maps.Copy(mapping, box.file)
	box.mapping = mapping
	return func(l *tds.Login7) string {
		return m.router.Route(configs.Login{Database: l.Database, AppName: l.AppName}, func(name string) (string, bool) { return mapping[name], mapping[name] != "" }).Bucket
	}
}

func (m *model) boot(box *machine) *testNode {
	m.started++
	n := m.startOn(fmt.Sprintf("m%d#%d", slices.Index(m.machines, box), m.started), &box.disk, m.read(box))
	box.procs, box.frozen = append(box.procs, n), false
	return n
}

func (m *model) halt(box *machine) {
	for _, n := range box.procs {
		n.stop()
	}
	box.procs = nil
}

// running returns the processes that are not frozen, except those of one machine.
func (m *model) running(except *machine) (all []*testNode) {
	for _, box := range m.machines {
		if box != except && !box.frozen {
			all = append(all, box.procs...)
		}
	}
	return all
}

func upToDate(n *testNode) bool { return !n.unlisted && n.current.Load() }

// dispensable reports whether the record of moves survives the loss of a machine.
func (m *model) dispensable(box *machine) bool {
	return !m.damaged || slices.ContainsFunc(m.running(box), upToDate)
}

func (m *model) pollNode(n *testNode) {
	m.damaged = m.damaged && (m.noRedis || !upToDate(n))
	n.polled().checkpoint(m.t.Context())
}

func (m *model) step() {
	switch box, dice := choose(m, m.machines), m.rng.IntN(10); {
	case dice < 3:
		m.operate()
	case dice < 5:
		m.changeFile(box)
	case dice < 7:
		m.disturbMachine(box)
	case dice < 8:
		m.disturbRedis()
	case !box.frozen && len(box.procs) > 0:
		n := choose(m, box.procs)
		m.note("poll", n.name)
		m.pollNode(n)
	}
}

// operate takes the next step of a tenant's move, in the console of any process.
func (m *model) operate() {
	tenant, nodes := choose(m, modelTenants[1:]), m.running(nil)
	if len(nodes) == 0 {
		return
	}
	n := choose(m, nodes)
	switch {
	case !m.copying[tenant]:
		err := n.pause(database(tenant))
		m.note("pause", tenant, n.name, err)
		m.copying[tenant], m.copied[tenant] = err == nil, false
	case !m.copied[tenant] && m.rng.IntN(5) > 0:
		m.home[tenant], m.copied[tenant] = choose(m, modelBuckets), true
		m.exports = append(m.exports, maps.Clone(m.home))
		m.note("move", tenant, m.home[tenant])
		for _, box := range m.machines { // simulate FLEET RELOAD
			if !box.frozen && len(box.procs) > 0 && m.rng.IntN(6) > 0 {
				m.reload(box, m.home)
			}
		}
	default:
		o := resumeOne{Pause: database(tenant), Force: m.rng.IntN(2) == 0}
		// The operator gives the bucket with TO, and omits it only if this node's mapping is correct.
		if m.rng.IntN(2) == 0 || n.sessions.Routing.Load().HomeOf(o.Pause).Bucket != m.home[tenant] {
			o.To = m.home[tenant]
		}
		err := n.resumeAs(o)
		m.note("resume", o, n.name, err)
		if m.copying[tenant] = err != nil; err == nil && o.Force {
			m.coverage["forced resume"]++
		}
		if err == nil && m.noRedis {
			m.coverage["resume without Redis"]++
		}
	}
}

func (m *model) reload(box *machine, file map[string]string) {
	box.file = maps.Clone(file)
	if len(box.procs) > 0 && !box.frozen {
		box.procs[len(box.procs)-1].setRoute(m.read(box)) // a draining process keeps its mapping
	}
}

func (m *model) changeFile(box *machine) {
	file := maps.Clone(m.home)
	if m.rng.IntN(2) == 0 {
		file = maps.Clone(choose(m, m.exports))
	}
	if m.rng.IntN(3) == 0 {
		for _, name := range modelTenants[m.rng.IntN(len(modelTenants)):] {
			delete(file, name)
		}
	}
	m.note("file", slices.Index(m.machines, box), file)
	m.reload(box, file)
}

func (m *model) disturbMachine(box *machine) {
	at, dice := slices.Index(m.machines, box), m.rng.IntN(8)
	switch {
	case len(box.procs) == 0:
		if dice < 2 { // replace the machine with a new one, which has a random version of the directory file
			*box = machine{file: choose(m, m.exports)}
		}
		m.note("start", at, dice < 2)
		m.boot(box)
	case box.frozen && dice < 4:
		m.note("exclude", at)
		for _, n := range box.procs {
			n.unlisted = true
		}
	case box.frozen && box.procs[0].unlisted:
		m.note("wakes excluded", at)
		m.connect(box, nil)
	case box.procs[0].unlisted, box.procs[0].err != nil:
		m.note("return", at)
		m.rejoin(box)
	case dice == 0:
		m.note("cut off from peers", at)
		m.connect(box, fleet.ErrUnreachable)
	case !m.dispensable(box):
	case dice < 3:
		m.note("crash", at)
		m.halt(box)
	case dice < 5:
		m.note("freeze", at)
		m.connect(box, fleet.ErrNoAnswer)
		box.frozen = true
	case len(box.procs) > 1:
		m.note("drained", at)
		box.procs[0].stop()
		box.procs = box.procs[1:]
	default:
		m.note("upgrade", at)
		pauses, moves := box.procs[0].Export()
		wantError(m.t, m.boot(box).Import(pauses, moves), "")
	}
}

func (m *model) connect(box *machine, err error) {
	box.frozen = false
	for _, n := range box.procs {
		n.err = err
	}
}

func (m *model) rejoin(box *machine) {
	m.connect(box, nil)
	for _, n := range box.procs {
		if n.unlisted {
			n.Invalidate()
			n.unlisted = false
		}
	}
}

func (m *model) disturbRedis() {
	switch dice := m.rng.IntN(8); {
	case m.noRedis || dice < 2:
		m.noRedis = !m.noRedis
		m.note("Redis down", m.noRedis)
	case dice < 4:
		m.wait()
	case !slices.ContainsFunc(m.running(nil), upToDate):
	case dice < 7:
		m.note("Redis loss")
		m.pauses, m.moves, m.journal, m.damaged = nil, nil, nil, true
	default:
		m.note("blackout")
		m.pauses, m.moves, m.journal, m.damaged = nil, nil, nil, true
		for _, box := range m.machines {
			m.halt(box)
			m.boot(box)
		}
		m.wait() // a ledger that has lost all state waits before it admits any node
	}
}

// wait simulates the passing of time, during which every running process polls.
func (m *model) wait() {
	m.note("wait")
	pollAll := func() {
		for _, n := range m.running(nil) {
			m.pollNode(n)
			m.check()
		}
	}
	pollAll()
	pollAll()
	testwait.Pause(m.t.Context(), repairTimeout)
	pollAll()
}

// check sends every tenant's write to every process that runs.
func (m *model) check() {
	for _, n := range m.running(nil) {
		m.coverage["held"] += n.Health().Held
		for _, tenant := range modelTenants {
			billing := session.Client{Database: tenant, App: "billing"}
			if m.exports[0][tenant] == "old" && m.home[tenant] != "old" && n.sessions.HoldOf(billing) == "" {
				m.fail("%s lets a route write to %s on the server that it has left: %v", n.name, tenant, n.Moves())
			}
			switch to := n.writesTo(tenant); {
			case to != "" && m.copying[tenant]:
				m.fail("%s writes to %s on %s during its pause", n.name, tenant, to)
			case to != "" && to != m.home[tenant]:
				m.fail("%s writes to %s on %s, but it lives on %s", n.name, tenant, to, m.home[tenant])
			case to == "" && tenant == modelTenants[0] && upToDate(n):
				m.fail("%s holds a tenant that never moved", n.name)
			}
		}
	}
}

// heal ends all faults. Every node must then serve every tenant.
func (m *model) heal() {
	m.noRedis = false
	for _, box := range m.machines {
		for m.rejoin(box); len(box.procs) > 1; box.procs = box.procs[1:] {
			m.wait()
			box.procs[0].stop()
		}
		if len(box.procs) == 0 {
			m.boot(box)
		}
		m.reload(box, m.home)
	}
	m.wait()
	var failed error
	for _, tenant := range modelTenants {
		o := resumeOne{Pause: database(tenant)}
		if m.copying[tenant] && m.copied[tenant] {
			o.To = m.home[tenant]
		}
		m.copying[tenant], failed = false, errors.Join(failed, m.nodes[0].resumeAs(o))
	}
	for _, n := range m.nodes {
		for _, tenant := range modelTenants {
			if to := n.writesTo(tenant); to != m.home[tenant] || failed != nil {
				m.fail("at the end, %s writes to %s on %q: %v, %v", n.name, tenant, to, n.List(), failed)
			}
		}
	}
}
