package mishap

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A mishap keeps requests from the server for a while.
type mishap struct {
	name         string
	begin        func(*site) (end func())
	endsSessions bool
}

var (
	stall    = mishap{name: "stall", begin: (*site).fillPool}
	pause    = mishap{name: "pause", begin: (*site).pause}
	failover = mishap{name: "failover", endsSessions: true, begin: func(s *site) func() {
		s.relay.down()
		return s.relay.up
	}}

	mishaps = []mishap{stall, pause, failover, failing("failing logins", failLogins), failing("failing setup queries", failSetup)}
)

func failing(name string, f failure) mishap {
	return mishap{name: name, begin: func(s *site) func() {
		s.relay.failWith(f)
		return func() { s.relay.failWith(nil) }
	}}
}

// A site is a node with its relay and server, which has one mishap.
type site struct {
	hidesCode bool // the login lacks VIEW DEFINITION
	t         *testing.T
	seed      uint64
	mishap    mishap
	length    time.Duration

	relay     *relay
	node      *nodetest.Node
	auditor   *tdstest.Client // connected directly to the server
	neighbors []*tdstest.Client
	programs  []*program
	transfers atomic.Int64
	started   time.Time

	begun, ended chan struct{}
	beganAt      time.Time // set before begun is closed
}

// startSite needs virtual time.
func startSite(t *testing.T, seed uint64, m mishap, length time.Duration, connections int) *site {
	s := &site{t: t, seed: seed, mishap: m, length: length, started: time.Now(), begun: make(chan struct{}), ended: make(chan struct{})}
	s.startServer(schema)
	s.node = nodetest.Start(t, nodeConfig(s.relay.listener.Addr().(*net.TCPAddr), connections))
	return s
}

// startServer starts the server with its auditor and relay, and returns the server's own address.
func (s *site) startServer(schema []string) net.Addr {
	t := s.t
	var releases nodetest.Releases
	o := sandbox.Options{Databases: []string{"app1", "app2"}, Encryption: sandbox.EncryptionOff}
	if s.hidesCode {
		o.Logins = map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password, ExecuteOnly: true}}
	}
	server := nodetest.Server(t, releases.Watch(t, o))
	s.auditor = s.connect(server.Addr(), tds.V74)
	for _, text := range schema {
		s.direct(text)
	}
	s.relay = startRelay(t, server.Addr().String())
	return server.Addr()
}

func nodeConfig(at *net.TCPAddr, connections int) *configs.Config {
	c := nodetest.ConsoleConfig(configs.Bucket{
		ID: "main", Host: at.IP.String(), Port: at.Port, MaxConnections: connections, IgnoresErrors: true,
		Databases: []string{"app1", "app2"}, Username: nodetest.User, Password: nodetest.Password,
	})
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Proxy.QueueTimeout = 3 * time.Minute
	c.Pool.InspectTransactions = true
	c.BackendTLS.Mode = configs.BackendTLSOff
	c.Log.Level = "error"
	return c
}

func (s *site) connect(address net.Addr, v tds.Version) *tdstest.Client {
	return s.connectTo("app1", address, v)
}

func (s *site) connectTo(database string, address net.Addr, v tds.Version) *tdstest.Client {
	return s.logIn(address, tds.Login7{Version: v, Database: database})
}

func (s *site) logIn(address net.Addr, login tds.Login7) *tdstest.Client {
	c := tdstest.NewClient(testnet.Dial(s.t, address.String()))
	s.t.Cleanup(func() { _ = c.Close() })
	login.OptionFlags2, login.UserName, login.Password = tds.LoginODBC, nodetest.User, nodetest.Password
	s.must(c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}))
	return c
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) addProgram(h habit, d driver, xactAbort bool) *program {
	id, login := len(s.programs)+1, tds.Login7{Version: d.version, Database: "app1"}
	if d.beginsItself {
		login.CltIntName = "ODBC"
	}
	p := &program{
		site: s, id: id, random: rand.New(rand.NewPCG(s.seed, uint64(id))), habit: h, driver: d, xactAbort: xactAbort,
		client: s.logIn(s.node.TDS(), login), seen: map[string]bool{},
	}
	s.programs = append(s.programs, p)
	return p
}

func (s *site) wait(d time.Duration) { testwait.Pause(s.t.Context(), d) }

// suffer runs the mishap from its beginning to its end.
func (s *site) suffer() {
	end := s.mishap.begin(s)
	s.beganAt = time.Now()
	close(s.begun)
	s.wait(s.length)
	end()
	close(s.ended)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (s *site) outlastsTimeout() bool { return s.length > commandTimeout }

// delayed reports whether a request that has just ended was sent in the mishap, and has waited for its end or a timeout.
func (s *site) delayed(sent time.Time) bool {
	if !closed(s.begun) || sent.Before(s.beganAt) {
		return false
	}
	remaining := s.length - sent.Sub(s.beganAt)
	return remaining > 0 && time.Since(sent) >= min(remaining, commandTimeout)
}

// fillPool lets blocked reports take every connection. More of them wait for one that is returned later. They have
// both TDS versions, because the node prefers a waiter that needs no login.
func (s *site) fillPool() (end func()) {
	size := s.node.Config.Buckets[0].MaxConnections
	for len(s.neighbors) < 2*size {
		s.neighbors = append(s.neighbors, s.connect(s.node.TDS(), []tds.Version{tds.V71, tds.V74}[len(s.neighbors)%2]))
	}
	for _, c := range s.neighbors {
		s.must(c.Batch("WAITFOR DELAY '01:00:00'", 0))
	}
	s.wait(time.Second)
	return func() {
		for _, c := range s.neighbors {
			s.must(c.Attention())
		}
		for _, c := range s.neighbors {
			r, err := c.Read()
			s.must(awaitAcknowledgement(c, r, err))
		}
	}
}

func (s *site) pause() (end func()) {
	console := s.node.Console(s.t, configs.RoleAdmin)
	// A pause is in force even if an open transaction keeps it from completing.
	if _, err := console.ExecContext(s.t.Context(), "PAUSE main 0"); err != nil && !strings.Contains(err.Error(), "the pause is not complete") {
		s.t.Fatal(err)
	}
	return func() { nodetest.Rows(s.t, console, "RESUME main") }
}

// direct runs a batch on the server, and returns its column of text.
func (s *site) direct(text string) []string {
	r, err := exchange(s.auditor, batch(read, text))
	s.must(err)
	rows, _ := tds.Texts(r.Message.Payload, tds.V74, false) // DDL has none
	return rows
}

// audit compares what is stored with what the programs believe, and reports their violations.
func (s *site) audit() {
	rows := map[string]int{}
	for _, id := range s.direct("SELECT CAST(transfer AS nvarchar(12)) FROM entries") {
		rows[id]++
	}
	wrong := s.direct("SELECT CAST(transfer AS nvarchar(12)) FROM entries WHERE seen <> expected")
	for _, p := range s.programs {
		for _, t := range p.transfers {
			permitted := map[outcome][]int{abandoned: {0}, inDoubt: {0, t.writes}, committed: {t.writes}}
			if stored := rows[fmt.Sprint(t.id)]; !slices.Contains(permitted[t.outcome], stored) {
				p.violate("its transaction is %s, and %d of %d writes are stored", t.outcome, stored, t.writes)
			}
			if slices.Contains(wrong, fmt.Sprint(t.id)) {
				p.violate("a write is stored with a lost setting")
			}
		}
	}
	s.report()
}

// report prints the trace of the first program with each violation, and counts the others.
func (s *site) report() {
	counts := map[string]int{}
	for _, p := range s.programs {
		if len(p.violations) == 0 {
			continue
		}
		summary, _, _ := strings.Cut(p.violations[0], ":")
		key := fmt.Sprintf("that %s: %s", p.habit.name, summary)
		if counts[key] == 0 || *verbose {
			s.t.Errorf("the mishap lasts from %.3f for %v, and %s", s.beganAt.Sub(s.started).Seconds(), s.length, p.report())
		}
		counts[key]++
	}
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		s.t.Logf("%d times a program %s", counts[key], key)
	}
}
