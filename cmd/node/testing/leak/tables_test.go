package leak

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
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
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var (
	flagTableSeed  = flag.Uint64("tables.seed", 1, "saved tables: the first seed")
	flagTableSeeds = flag.Int("tables.seeds", 0, "saved tables: the number of seeds (0: 3 with -short, otherwise 12)")
)

const (
	tablePrograms = 5  // they run at the same time
	tableLives    = 2  // the connections that each program uses, one after the other
	tableLength   = 20 // the actions of each connection

	// tableTimeout bounds every wait, in virtual time. Pinned programs may pause for many minutes in all.
	tableTimeout = 6 * time.Hour
)

// errSkipped ends a script, because the direct connection has run the request.
var errSkipped = errors.New("the request was skipped, as the manual allows")

// disturbance is what goes wrong on the server behind the node.
type disturbance int

const (
	undisturbed    disturbance = iota
	failingSaves               // statements of a save fail, which no client may notice
	cutConnections             // server connections break, so a client may get an error, but no wrong response
	disturbances
)

func (d disturbance) String() string {
	return [...]string{"undisturbed", "failing-saves", "cut-connections"}[d]
}

// Programs with random #tables get the same responses through a pool of two as on direct connections.
func TestSavedTablesOracle(t *testing.T) {
	seeds := *flagTableSeeds
	if seeds == 0 {
		seeds = map[bool]int{true: 3, false: 12}[testing.Short()]
	}
	for i := range uint64(seeds) {
		seed := *flagTableSeed + i
		for name, version := range map[string]tds.Version{"7.1": tds.V71, "7.4": tds.V74} {
			x := &tableTrial{seed: seed, version: version, disturbance: disturbance(seed % uint64(disturbances))}
			t.Run(fmt.Sprintf("seed-%d-%s-%s", seed, name, x.disturbance), nodetest.Virtual(x.run))
		}
	}
}

// tableTrial is one seed. It records each script's responses on a direct connection, and then replays all
// scripts concurrently through a node.
type tableTrial struct {
	seed    uint64
	version tds.Version
	disturbance

	t              *testing.T
	node           *nodetest.Node
	compared, lost atomic.Int64
	skipped        atomic.Int64

	pooled     *sandbox.Server
	bypassTurn chan struct{} // full while a connection bypasses the node
}

func (x *tableTrial) run(t *testing.T) {
	x.t = t
	var releases nodetest.Releases
	options := sandbox.Options{Databases: []string{"app1", "app2"}}
	direct, pooled := nodetest.Server(t, options), nodetest.Server(t, releases.Watch(t, options))
	scripts, schema := make([]*tableScript, tablePrograms*tableLives), slices.Clone(tableSchema)
	for i := range scripts {
		scripts[i] = newTableScript(rand.New(rand.NewPCG(x.seed, uint64(i))), i, tableLength, x.version)
		schema = append(schema, scripts[i].schema()...)
	}
	x.install(direct, schema)
	x.install(pooled, schema)
	for _, s := range scripts {
		x.record(direct, s)
	}

	c := nodetest.Config(nodetest.Bucket("bucket-001", pooled, 2, "app1", "app2", "tempdb"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout, c.BackendTLS.Mode = configs.PoolingTransaction, tableTimeout, configs.BackendTLSOff
	c.Log.Level, c.Recovery.Key = "info", recoveryKey
	x.node = nodetest.Start(t, c)
	x.pooled, x.bypassTurn = pooled, make(chan struct{}, 1)
	for _, s := range scripts {
		x.showHabits(s)
	}
	// Requests take time, so that others arrive in the middle of a save or a restore.
	pooled.SetFault(sandbox.Fault{Kind: sandbox.LateAnswer, Delay: 2 * time.Millisecond})
	faults := x.disturb(pooled)
	var wg sync.WaitGroup
	for lives := range slices.Chunk(scripts, tableLives) {
		wg.Go(func() {
			for _, s := range lives {
				x.replay(s)
			}
		})
	}
	wg.Wait()
	x.check(pooled, faults)
}

// showHabits shows the node that a script's application reads identity values, so that it restores them before an insert.
// Unlike SQL Server, the emulator keeps the earlier values after an insert into a table without an identity. It also shows
// any computed SQL, as observe mode would.
func (x *tableTrial) showHabits(s *tableScript) {
	c, err := x.connect(x.node.TDS(), s, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	text := "SELECT @@IDENTITY, SCOPE_IDENTITY()"
	if s.computes {
		text += " DECLARE @text char(7) = REVERSE('1 TNIRP') EXEC (@text)"
	}
	if _, err := c.Query(text); err != nil {
		x.t.Fatal(err)
	}
}

// check requires that the trial has tested what it is meant to, and that the node has kept nothing.
func (x *tableTrial) check(pooled *sandbox.Server, faults *sandbox.ActiveRequestFault) {
	t, m := x.t, &x.node.Status().Buckets()[0].Sessions.SavedTables
	t.Logf("%d responses compared, %d connections lost, %d requests skipped; %d saves, %d restores, %d failed restores; not saved: %v",
		x.compared.Load(), x.lost.Load(), x.skipped.Load(), m.Saves.Load(), m.Restores.Load(), m.RestoreFailures.Load(), m.Failures())
	if t.Failed() {
		return
	}
	if m.Saves.Load() < tablePrograms || m.Restores.Load() < tablePrograms {
		t.Error("too few tables were saved and restored")
	}
	if x.disturbance == undisturbed && m.Failures()["mismatch"]+m.Failures()["server_error"]+m.RestoreFailures.Load() > 0 {
		t.Error("a table with allowed features could not be saved or restored")
	}
	if x.disturbance != undisturbed && faults.Requests() == 0 {
		t.Error("no request was disturbed")
	}
	if n := pooled.PeakSessions(); n > 2+1 { // one bypasses the node
		t.Errorf("%d sessions at the server", n)
	}
	testwait.Until(t, "the saved tables to be freed", func() bool { return m.Clients.Load() == 0 && m.Bytes.Load() == 0 })
}

// disturb sets the trial's fault, once the node has passed its self-check and saved a client.
func (x *tableTrial) disturb(pooled *sandbox.Server) *sandbox.ActiveRequestFault {
	var mu sync.Mutex
	r := rand.New(rand.NewPCG(x.seed, 1<<32))
	m := &x.node.Status().Buckets()[0].Sessions.SavedTables
	oneIn := func(n int) bool {
		mu.Lock()
		defer mu.Unlock()
		return m.Saves.Load() >= tablePrograms && r.IntN(n) == 0
	}
	switch x.disturbance {
	case failingSaves:
		return pooled.SetRequestFault(sandbox.RequestFault{Error: 1105, Match: func(text string) bool {
			return (strings.Contains(text, "tempdb.sys.") || strings.Contains(text, "[#sluice_")) && oneIn(15)
		}})
	case cutConnections:
		return pooled.SetRequestFault(sandbox.RequestFault{Disconnect: true, Match: func(string) bool { return oneIn(150) }})
	}
	return nil
}

// connect logs in as the script's application; s may be nil. Each script is its own, so that it does not get all its
// tables in advance because of another's requests.
func (x *tableTrial) connect(addr net.Addr, s *tableScript, recovery *tdstest.Recovery) (*tdstest.Client, error) {
	raw, err := testnet.DialHook(x.t)(x.t.Context(), "tcp", addr.String())
	if err != nil {
		return nil, err
	}
	_ = raw.SetDeadline(time.Now().Add(tableTimeout))
	login := tds.Login7{Version: x.version, UserName: nodetest.User, Password: nodetest.Password, Database: "app1", OptionFlags2: tds.LoginODBC}
	if s != nil {
		login.AppName = strings.Map(func(r rune) rune { return 'a' + r%26 }, s.orders) // the node ignores digits
	}
	if s != nil && s.mode != nil {
		login.CltIntName = s.mode.library()
	}
	c := tdstest.NewClient(raw)
	c.Recovery = recovery
	if err = c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return c, nil
}

func (x *tableTrial) install(server *sandbox.Server, schema []string) {
	c, err := x.connect(server.Addr(), nil, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	for _, text := range schema {
		r, err := c.Query(text)
		if err != nil || r.Err() != nil {
			x.t.Fatal(text, err, r.Err())
		}
	}
}

// send sends a step on one side, and keeps the handle that it returns.
func (s *tableScript) send(c *tdstest.Client, step *tableStep, side int) (tdstest.Response, error) {
	err := step.send(c, side)
	if err != nil {
		return tdstest.Response{}, err
	}
	r, err := c.Read()
	if step.handle {
		h, _ := handleIn([2]tdstest.Response{r, r}, s.version)
		s.handles[side][step.slot] = h[0]
	}
	return r, err
}

// record runs a script on a direct connection.
func (x *tableTrial) record(server *sandbox.Server, s *tableScript) {
	c, err := x.connect(server.Addr(), s, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	for i := range s.steps {
		if text := s.steps[i].behindNode; text != "" {
			x.install(server, []string{text})
		}
		if s.steps[i].direct, err = s.send(c, &s.steps[i], 1); err != nil {
			x.t.Fatalf("%s\ndirectly: %v", s.history(i), err)
		}
	}
}

// replay runs a script through the node. One in five is cut short in the middle of a request.
func (x *tableTrial) replay(s *tableScript) {
	var recovery *tdstest.Recovery
	if x.version == tds.V74 {
		recovery = new(tdstest.Recovery)
	}
	c, err := x.connect(x.node.TDS(), s, recovery)
	if err != nil {
		x.fail(s, 0, errors.Join(errConnectionLost, err))
		return
	}
	defer func() { _ = c.Close() }()
	last, cutAt := len(s.steps)-1, len(s.steps)/2+s.r.IntN(5*len(s.steps)/2)
	for i := range last {
		step := &s.steps[i]
		testwait.Pause(x.t.Context(), step.pause)
		if i == cutAt || x.t.Failed() {
			_ = step.send(c, 0) // the connection is closed anyway
			testwait.Pause(x.t.Context(), time.Duration(s.r.IntN(12))*time.Millisecond)
			return
		}
		if step.behindNode != "" {
			x.bypassNode(step.behindNode)
		}
		if err = x.compare(s, c, step); err != nil {
			x.fail(s, i, err)
			return
		}
	}
	testwait.Pause(x.t.Context(), s.steps[last].pause)
	if recovery == nil || !recovery.Recoverable() {
		return
	}
	// A recovery may be refused. If it succeeds, the tables must be there.
	_ = c.Close()
	recovered, err := x.connect(x.node.TDS(), s, recovery)
	if err != nil {
		return
	}
	defer func() { _ = recovered.Close() }()
	if err = x.compare(s, recovered, &s.steps[last]); err != nil {
		x.fail(s, last, fmt.Errorf("after session recovery: %w", err))
	}
}

// bypassNode sends a batch directly to the server behind the node. No response depends on its success.
func (x *tableTrial) bypassNode(text string) {
	x.bypassTurn <- struct{}{}
	defer func() { <-x.bypassTurn }()
	if c, err := x.connect(x.pooled.Addr(), nil, nil); err == nil {
		_, _ = c.Query(text)
		_ = c.Close()
		testwait.Pause(x.t.Context(), time.Millisecond) // for the server to end the session
	}
}

func (x *tableTrial) compare(s *tableScript, c *tdstest.Client, step *tableStep) error {
	got, err := s.send(c, step, 0)
	if err == nil && slices.ContainsFunc(got.Errors(), step.excuses) {
		return errSkipped
	}
	if err != nil || endsWithAbort(&got, &step.comparedRequest) {
		return errors.Join(errConnectionLost, err, got.Err())
	}
	x.compared.Add(1)
	want := &step.direct
	if step.chained {
		if through, alone := chainedOutcome(&got), chainedOutcome(want); through != alone {
			return fmt.Errorf("%s through the node, %s directly", through, alone)
		}
		return nil
	}
	through, alone := maskResponse(got.Message.Payload, x.version, step.handle).b, maskResponse(want.Message.Payload, x.version, step.handle).b
	if bytes.Equal(through, alone) {
		return nil
	}
	at := 0
	for at < min(len(through), len(alone)) && through[at] == alone[at] {
		at++
	}
	from := max(0, at-20)
	return fmt.Errorf("the responses differ at byte %d\nthrough the node %.60x, %d rows, %v\ndirectly         %.60x, %d rows, %v",
		at, through[from:], got.Rows, got.Errors(), alone[from:], want.Rows, want.Errors())
}

func (step *tableStep) excuses(e *tds.ServerError) bool {
	return step.excusedError != "" && e.Number == int32(refusal.ValueLost) && strings.Contains(e.Text, step.excusedError)
}

// fail reports the error of step i with the requests that led to it, unless the trial's fault explains it.
func (x *tableTrial) fail(s *tableScript, i int, err error) {
	if errors.Is(err, errSkipped) {
		x.skipped.Add(1)
		return
	}
	if x.disturbance == cutConnections && errors.Is(err, errConnectionLost) {
		x.lost.Add(1)
		return
	}
	x.t.Errorf("%s\n%v", s.history(i), err)
}

// history lists the steps up to step i.
func (s *tableScript) history(i int) string {
	var history strings.Builder
	for _, step := range s.steps[:i+1] {
		fmt.Fprintf(&history, "\n  after %v: %.200s", step.pause.Round(time.Millisecond), step.what)
		if failed := step.direct.Errors(); len(failed) > 0 {
			fmt.Fprintf(&history, " (error %d)", failed[0].Number)
		}
	}
	return "the script of " + s.orders + ":" + history.String()
}
