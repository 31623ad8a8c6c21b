package mishap

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

const (
	shortSeeds, fullSeeds = 12, 36

	desksPerOffice = 8
	// officeConnections leaves a connection free even if every desk is pinned.
	officeConnections = desksPerOffice + 4
)

var ordinarySeeds = flag.Uint64("ordinary.seeds", 0, "number of seeds of TestOrdinaryPrograms, starting at -mishap.seed")

var noStall = mishap{name: "no stall", begin: func(*site) func() { return func() {} }}

func TestOrdinaryPrograms(t *testing.T) {
	n := *ordinarySeeds
	if n == 0 {
		n = fullSeeds
		if testing.Short() {
			n = shortSeeds
		}
	}
	counts := &tally{counts: map[string]int{}}
	t.Cleanup(func() { counts.report(t, n >= shortSeeds) })
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		t.Run(fmt.Sprint("seed=", seed), nodetest.Virtual(func(t *testing.T) {
			o := newOffice(t, seed, counts)
			o.work()
			o.compareWithDirect()
			o.reportViolations()
		}))
	}
}

// Few seeds have this combination. The fetch of @@SPID keeps the transaction on its connection, where the program then pins.
func TestSQLRDDCallsEncryptedCodeWithAutocommitOff(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		encrypted := features[0]
		o := &office{tally: &tally{counts: map[string]int{}}, features: []feature{encrypted}}
		o.open(t, 1)
		o.startNode(nodeConfig(o.relay.listener.Addr().(*net.TCPAddr), officeConnections))
		d := o.addDesk(profile{id: 1, driver: freeTDS, mode: manual, reaction: ignores, timeout: patience, sqlrdd: true})
		d.run(sqlrddStartUp)
		d.run(encrypted.tasks[0])
		o.compareWithDirect()
		o.reportViolations()
	})
}

// An office is a database with its ordinary programs, which connect through a node or directly.
type office struct {
	*site
	*tally
	random        *rand.Rand
	features      []feature
	ignoresErrors bool
	address       net.Addr
	desks         []*desk

	firstCalls sync.Map // by application, the time of its first error 50038
}

func newOffice(t *testing.T, seed uint64, counts *tally) *office {
	r := rand.New(rand.NewPCG(seed, 0))
	// Any twelve consecutive seeds have each kind of stall with each way to end a wait.
	waits := seed % 3
	o := &office{tally: counts, random: r, features: some(r, features, r.IntN(4)), ignoresErrors: waits == 0}
	o.open(t, seed)
	o.mishap = []mishap{noStall, stall, stall, pause}[seed%4]
	if o.mishap.name != noStall.name {
		o.length = between(r, 4*time.Second, 20*time.Second)
	}
	c := nodeConfig(o.relay.listener.Addr().(*net.TCPAddr), officeConnections)
	c.Buckets[0].IgnoresErrors, c.Pool.InspectTransactions = o.ignoresErrors, r.IntN(2) == 0
	if waits < 2 {
		c.Proxy.QueueTimeout = 5 * time.Second
	}
	o.startNode(c)
	return o
}

func (o *office) startNode(c *configs.Config) {
	o.node = nodetest.Start(o.t, c)
	o.address = o.node.TDS()
}

// open starts the office's server.
func (o *office) open(t *testing.T, seed uint64) {
	o.site = &site{t: t, seed: seed, started: time.Now(), begun: make(chan struct{}), ended: make(chan struct{})}
	schema := slices.Clone(officeSchema)
	for _, f := range o.features {
		schema = append(schema, f.schema...)
	}
	o.address = o.startServer(schema)
	o.wait(time.Second) // code that is only milliseconds old counts as changed
}

func (o *office) has(is func(feature) bool) bool { return slices.ContainsFunc(o.features, is) }

func (o *office) inStall(at time.Time) bool {
	return closed(o.begun) && at.Before(o.beganAt.Add(o.length))
}

// timeoutFor returns the timeout of a request that is sent now. A command timeout applies only if it expires during
// the stall. A later one could cancel the request on the server, which loses a write on a direct connection too.
func (o *office) timeoutFor(timeout time.Duration) time.Duration {
	if o.inStall(time.Now().Add(timeout)) {
		return timeout
	}
	return patience
}

// isFirstCall records an error 50038, and reports whether its transaction began before the application's first one.
func (o *office) isFirstCall(application string, began time.Time) bool {
	first, _ := o.firstCalls.LoadOrStore(application, time.Now())
	return !began.After(first.(time.Time))
}

// work lets the desks work before, during and after the stall.
func (o *office) work() {
	o.fillPool()()
	var arrived, finished sync.WaitGroup
	for id := 1; id <= desksPerOffice; id++ {
		d := o.addDesk(randomProfile(o.random, id))
		arrived.Add(1)
		finished.Go(func() { d.work(arrived.Done) })
	}
	o.turnOverUntil(&arrived)
	o.suffer()
	o.turnOverUntil(&finished)
	o.countLogins()
}

// turnOverUntil lets other clients use every free connection now and then, so that the desks change connections.
func (o *office) turnOverUntil(group *sync.WaitGroup) {
	done := make(chan struct{})
	go func() {
		group.Wait()
		close(done)
	}()
	for !closed(done) {
		o.wait(between(o.random, time.Second, 5*time.Second))
		o.fillPool()()
	}
}

// work runs random tasks. Before a random step, the desk calls arrive and waits for the stall.
func (d *desk) work(arrive func()) {
	o, tasks := d.office, d.chooseTasks()
	meet := sync.OnceFunc(func() {
		arrive()
		<-o.begun
	})
	next := func(t task) {
		d.rest()
		d.run(t)
	}
	if d.sqlrdd {
		d.run(sqlrddStartUp)
	}
	for range d.random.IntN(4) {
		next(pick(d.random, tasks...))
	}
	d.rest()
	d.beforeStep = func(j *job) {
		if !j.wrote && d.random.IntN(3) > 0 { // the emulator has one writer at a time
			meet()
		}
	}
	d.run(pick(d.random, tasks...))
	for d.works() && !closed(o.ended) {
		next(pick(d.random, tasks...))
	}
	meet()
	d.beforeStep = nil
	saves := 3
	if d.pool != "" {
		saves = poolRefusals + 2
	}
	for i := range saves {
		next(newWork[i%len(newWork)])
	}
	for range 2 {
		next(pick(d.random, tasks...))
	}
}

// chooseTasks returns the desk's habits. They are few, so that the desk repeats them.
func (d *desk) chooseTasks() []task {
	tasks := some(d.random, commonTasks, 6)
	for _, f := range d.office.features {
		tasks = append(tasks, some(d.random, f.tasks, min(len(f.tasks), d.random.IntN(3)))...)
	}
	return slices.DeleteFunc(tasks, func(t task) bool { return t.only != 0 && t.only != d.mode })
}

// countLogins checks Cheap. Other clients leave the pool full of idle connections, and the desks then take turns.
func (o *office) countLogins() {
	o.fillPool()()
	o.wait(time.Second)
	var latest atomic.Pointer[tds.Login7]
	o.relay.failWith(func(m tds.Message, _ tds.Version) []tds.ServerError {
		if m.Type == tds.PacketLogin7 {
			if l, _ := tds.DecodeLogin7(m.Payload); l.AppName != catalogReader {
				latest.Store(&l)
			}
		}
		return nil
	})
	// In such a database, a client takes its names before a write in a transaction, and before its #tables pin it.
	namesInAdvance := o.has(func(f feature) bool { return f.announcesNames || f.unreadable })
	for _, d := range o.desks {
		tasks := []task{plainRead, workTable, keptTable}
		if namesInAdvance && (d.mode == manual || d.mayHaveLeftTable()) {
			tasks = tasks[:1]
		}
		for _, t := range tasks {
			if d.works() {
				o.count(countedLogin)
				o.provideConnection(d)
				d.checkLogins(t, &latest)
			}
		}
	}
}

func (d *desk) mayHaveLeftTable() bool {
	return slices.ContainsFunc(d.jobs, func(j *job) bool { return j.failed && strings.Contains(j.name, "#") })
}

// checkLogins runs a plain task. A login with the desk's host name is a violation. One with the node's is a violation
// only if it recurs, because the pool may grow once for a lookup that runs beside the task.
func (d *desk) checkLogins(t task, latest *atomic.Pointer[tds.Login7]) {
	var login *tds.Login7
	for range 3 {
		latest.Store(nil)
		d.run(t)
		login = latest.Load()
		if login == nil {
			return
		}
		if login.HostName == d.host() {
			break
		}
	}
	d.violate(cheap, "it causes a server login when it %s: host %q, application %q", t.name, login.HostName, login.AppName)
}

// provideConnection leaves an idle connection that differs from a desk's only in its host name. A login for another TDS
// version, or for another application while the pool has room, would be no fault.
func (o *office) provideConnection(d *desk) {
	login := d.login()
	login.HostName = "colleague"
	c := o.logIn(o.address, login)
	_, err := exchange(c, batch(read, "SELECT id FROM prices"))
	o.must(errors.Join(err, c.Close()))
}

const catalogReader = "Sluice catalog reader"

// compareWithDirect repeats the steps that each desk has reached on a server without a node.
func (o *office) compareWithDirect() {
	direct := &office{tally: &tally{counts: map[string]int{}}, features: o.features}
	direct.open(o.t, o.seed)
	for _, d := range o.desks {
		twin := direct.addDesk(d.profile)
		for _, j := range d.jobs {
			twin.run(newTask(j.name, j.steps[:len(j.answers)]...))
		}
		if !twin.works() || twin.standing.hasFailed {
			o.t.Fatalf("on a direct connection, %v fails:\n%s", twin.profile, strings.Join(twin.trace, "\n"))
		}
	}
	stored, want := o.rows(), direct.rows()
	for i, d := range o.desks {
		d.compare(direct.desks[i], stored, want)
	}
}

func (o *office) rows() map[string][]string {
	rows := map[string][]string{}
	for _, row := range o.direct(storedRows) {
		key, value, _ := strings.Cut(row, "=")
		rows[key] = append(rows[key], value)
	}
	return rows
}

func (o *office) String() string {
	var code []string
	for _, f := range o.features {
		code = append(code, f.name)
	}
	c := o.node.Config
	return fmt.Sprintf("%s from %.3f for %v, ignores_errors %t, inspection %t, queue_timeout %v, a database with %q",
		o.mishap.name, o.beganAt.Sub(o.started).Seconds(), o.length, o.ignoresErrors, c.Pool.InspectTransactions, c.Proxy.QueueTimeout, code)
}

// reportViolations prints the trace of the first desk with each violation.
func (o *office) reportViolations() {
	for _, d := range o.desks {
		o.count(fmt.Sprint("programs in TDS ", d.driver.version))
		for p, text := range d.violations {
			o.count(string(p))
			summary, _, _ := strings.Cut(text, ":")
			if o.count(fmt.Sprintf("%s: %s", p, summary)) == 1 || *verbose {
				text += fmt.Sprintf("\n%v\n%v\n%s", o, d.profile, strings.Join(d.trace, "\n"))
			}
			o.t.Errorf("%s: desk %d: %s", p, d.id, text)
		}
	}
}

// A tally counts the situations and violations of all seeds.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (y *tally) count(name string) int {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.counts[name]++
	return y.counts[name]
}

// report logs the counts. With enough seeds, it requires each situation.
func (y *tally) report(t *testing.T, enough bool) {
	for _, p := range properties {
		y.counts[string(p)] += 0 // list it even without a violation
	}
	for _, name := range slices.Sorted(maps.Keys(y.counts)) {
		t.Logf("%6d %s", y.counts[name], name)
	}
	for _, situation := range []string{timedOut, queueTimeout, excused, refusedWrite, recovered, countedLogin} {
		if enough && y.counts[situation] == 0 {
			t.Errorf("%s never occurred", situation)
		}
	}
}
