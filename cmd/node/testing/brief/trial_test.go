package brief

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var (
	programsPerNode = flag.Int("brief.programs", 200, "number of programs per node; the AWS guide plans 833")
	seed            = flag.Uint64("brief.seed", 1, "seed of the programs' schedule")
)

func TestMain(m *testing.M) { nodetest.Main(m) }

const (
	database     = "app1"
	outsider     = "outsider" // the login that a fault refuses
	editsPerNode = 8
	warmUp       = callInterval
	// aftermath is how long the load continues after the fault. Calls that have begun by then are awaited.
	aftermath = 2 * callInterval
)

// A trial is a server with its programs, and one fault.
type trial struct {
	t        testing.TB
	fault    *injection
	server   *sandbox.Server
	relay    *net.TCPAddr
	logins   int             // how many different logins the programs have
	auditor  *tdstest.Client // connected directly to the server
	editors  []*tdstest.Client
	programs []*program
}

func tenant(i int) string { return fmt.Sprint("tenant", i) }

func startTrial(t testing.TB, f fault, logins int) *trial {
	tr := &trial{t: t, fault: newInjection(f), logins: logins}
	login := sandbox.Login{Password: nodetest.Password}
	o := sandbox.Options{
		Databases: []string{database}, Encryption: sandbox.EncryptionOff, NewListener: testnet.ListenHook(t),
		Logins: map[string]sandbox.Login{nodetest.User: login, outsider: login},
	}
	for i := range logins {
		o.Logins[tenant(i)] = login
	}
	var err error
	tr.server, err = sandbox.Start(new(nodetest.Releases).Watch(t, o))
	tr.must(err)
	t.Cleanup(func() { tr.must(tr.server.Close()) })
	tr.auditor = tr.connect(tr.server.Addr().String(), nodetest.User, tds.V74)
	tr.must(execute(tr.auditor, schema()...))
	tr.relay = startRelay(t, tr.server.Addr().String(), tr.fault.forwardTDS)
	return tr
}

func (tr *trial) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
}

func (tr *trial) connect(address, user string, v tds.Version) *tdstest.Client {
	c := tdstest.NewClient(testnet.Dial(tr.t, address))
	tr.t.Cleanup(func() { _ = c.Close() })
	login := tds.Login7{Version: v, OptionFlags2: tds.LoginODBC, UserName: user, Password: nodetest.Password, Database: database}
	tr.must(c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}))
	return c
}

// addPrograms connects one node's programs. The emulator has no row locks, so an open edit holds an application lock.
func (tr *trial) addPrograms(node string) {
	for range editsPerNode {
		c := tr.connect(node, tenant(0), tds.V71)
		tr.must(execute(c, fmt.Sprintf("BEGIN TRAN EXEC sp_getapplock 'record %d', 'Exclusive', 'Transaction'", len(tr.editors))))
		tr.editors = append(tr.editors, c)
	}
	for i := range *programsPerNode {
		c := tr.connect(node, tenant(i%tr.logins), tds.V71)
		d := drivers[i%len(drivers)]
		tr.must(execute(c, d.autocommitOff))
		tr.programs = append(tr.programs, &program{client: c, driver: d, random: rand.New(rand.NewPCG(*seed, uint64(len(tr.programs))))})
	}
}

// run runs the load and the fault, and checks the result. It calls onArmed once the fault may begin.
func (tr *trial) run(onArmed func()) {
	stop := tr.startLoad()
	defer stop()
	testwait.Pause(tr.t.Context(), warmUp)
	tr.fault.arm()
	onArmed()
	tr.awaitFault()
	tr.fault.awaitEnd(tr.t.Context())
	testwait.Pause(tr.t.Context(), aftermath)
	stop()
	tr.checkDelay()
	tr.checkData()
}

func (tr *trial) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(tr.t.Context())
	var running sync.WaitGroup
	for i, p := range tr.programs {
		running.Go(func() {
			if err := p.run(ctx); err != nil {
				tr.t.Errorf("program %d: %v", i, err)
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (tr *trial) awaitFault() {
	select {
	case <-tr.fault.begun:
	case <-time.After(testwait.Timeout):
		tr.t.Fatal("the fault has hit nothing")
	}
}

func slowestCall(programs []*program) call {
	return slices.MaxFunc(programs, func(p, q *program) int { return cmp.Compare(p.slowest.took, q.slowest.took) }).slowest
}

func (tr *trial) checkDelay() {
	c := slowestCall(tr.programs)
	tr.t.Logf("%d hits; the slowest call took %v, from %v after the fault's beginning: %s",
		tr.fault.hitCount(), c.took.Round(time.Millisecond), (c.began.Sub(tr.fault.endsAt) + faultLength).Round(time.Millisecond), c.statements)
	if limit := tr.fault.limit; c.took > limit {
		tr.t.Errorf("a call took %v, want at most %v", c.took, limit)
	}
}

func (tr *trial) checkData() {
	for _, c := range tr.editors {
		tr.must(execute(c, "COMMIT"))
	}
	writes := 0
	for _, p := range tr.programs {
		writes += p.writes
	}
	tr.must(execute(tr.auditor, fmt.Sprintf("IF (SELECT COUNT(*) FROM sales) <> %d RAISERROR('a write is lost or repeated', 16, 1)", writes)))
}
