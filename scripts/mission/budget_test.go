package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
)

// These tests count what a call costs. Raising a budget takes a commit that says why. A slow machine
// can only add work, so each test takes the cheapest of several rounds.

// budgetBed is one node without routine checks, in front of the scripted server.
type budgetBed struct {
	t      *testing.T
	layout layout
	server *sandbox.Server
	fleet  *fleet
}

func startBudgetBed(t *testing.T, sluice string, tenants, connections int) budgetBed {
	t.Helper()
	flags := fmt.Sprintf("--tenants %d --connections %d --login-time 0s", tenants, connections)
	v := variant{options: testOptions(t, flags)}
	v.sluice, v.nodeFlags = sluice, "--pool.code_checks_per_second=0 --pool.login_rate=0"
	b := budgetBed{t: t, layout: v.workload().layout}
	server, engine, err := startScriptedServer(t.Context(), v.options, b.layout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	if b.fleet, err = startFleet(t.Context(), v.options, b.layout, t.TempDir(), server); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.fleet.stop() })
	rig.Sleep(t.Context(), time.Until(engine.catalog.settledAt))
	b.server = server
	return b
}

func (b budgetBed) connect(id int) *tenant {
	b.t.Helper()
	c := &tenant{id: id, account: b.layout.account(id), address: b.fleet.addresses()[0]}
	b.t.Cleanup(c.close)
	if err := c.connect(false, time.Now().Add(10*time.Minute)); err != nil {
		b.t.Fatal(err)
	}
	return c
}

// Values of call.choice.
const (
	insertInTransaction = 0
	plainInsert         = 1
	procedureCall       = 61
	shortRead           = procedures - 1
)

// takeTurns makes each tenant make each call, and waits for the connection's release after every one.
func (b budgetBed) takeTurns(tenants []*tenant, choices ...int) {
	b.t.Helper()
	for _, choice := range choices {
		for _, c := range tenants {
			if err := mixedCall(c, call{choice: choice}); err != nil {
				b.t.Fatal(err)
			}
			if held, err := b.fleet.heldConnections(b.t.Context()); held > 0 || err != nil {
				b.t.Fatalf("%d connections are held: %v", held, err)
			}
		}
	}
}

// cheapest returns the smallest increase of count in several rounds, after a warm-up.
func cheapest(count func() int, round func()) int {
	least := math.MaxInt
	round()
	for range 4 {
		before := count()
		round()
		least = min(least, count()-before)
	}
	return least
}

func checkBudget(t *testing.T, what string, got, budget int) {
	t.Helper()
	t.Logf("%s: %d", what, got)
	if got > budget || got <= 0 {
		t.Errorf("%s: %d; the budget is %d", what, got, budget)
	}
}

func TestProgramKeepsItsBudgets(t *testing.T) {
	sluice, err := rig.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	// Two tenants with the same driver share one connection, so every call follows another tenant's.
	for name, driver := range map[string]struct{ firstTenant, messages int }{
		"SqlClient": {0, 24}, "JDBC": {9, 30}, "ODBC": {13, 30}, "tedious": {16, 22}, "pymssql": {18, 40},
	} {
		t.Run("messages/"+name, func(t *testing.T) {
			t.Parallel()
			b := startBudgetBed(t, sluice, 40, 1)
			tenants := []*tenant{b.connect(driver.firstTenant), b.connect(driver.firstTenant + 20)}
			checkBudget(t, "server messages for eight calls", cheapest(func() int { return b.server.Stats().Requests }, func() {
				b.takeTurns(tenants, shortRead, plainInsert, insertInTransaction, procedureCall)
			}), driver.messages)
		})
	}
	t.Run("socket calls", func(t *testing.T) {
		t.Parallel()
		b := startBudgetBed(t, sluice, 40, 1)
		tenants, calls := []*tenant{b.connect(0), b.connect(20)}, b.traceSocketCalls()
		round := func() { b.takeTurns(tenants, shortRead) }
		checkBudget(t, "reads for two requests with a setup batch", cheapest(func() int { return calls("recvfrom") }, round), 12)
		checkBudget(t, "writes for two requests with a setup batch", cheapest(func() int { return calls("sendto") }, round), 6)
	})
	t.Run("heap", func(t *testing.T) {
		t.Parallel()
		const few, many, budget = 100, 700, 9000
		b := startBudgetBed(t, sluice, many, 5)
		serve := func(from, to int) {
			for id := from; id < to; id++ {
				if err := mixedCall(b.connect(id), call{choice: shortRead}); err != nil {
					t.Fatal(err)
				}
			}
		}
		serve(0, few)
		before, perTenant := min(b.liveHeap(), b.liveHeap()), 0
		serve(few, many)
		rig.Eventually(t.Context(), 20*time.Second, func() bool { // until the clients are parked
			perTenant = (b.liveHeap() - before) / (many - few)
			return perTenant <= budget
		})
		checkBudget(t, "live heap per connected tenant", perTenant, budget)
	})
}

// traceSocketCalls returns a function that counts the node's system calls of one name.
func (b budgetBed) traceSocketCalls() func(name string) int {
	b.t.Helper()
	if _, err := exec.LookPath("strace"); err != nil {
		b.t.Skip("strace is not installed")
	}
	log := filepath.Join(b.t.TempDir(), "strace.log")
	p, err := rig.StartProcess("strace", log, []string{"strace", "-f", "-e", "trace=recvfrom,sendto", "-p", strconv.Itoa(b.fleet.nodes[0].process.PID())})
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { _ = p.End(syscall.SIGTERM, nodeStopTimeout) })
	count := func(text string) int {
		written, _ := os.ReadFile(log)
		return bytes.Count(written, []byte(text))
	}
	if p.AwaitReady(b.t.Context(), time.Minute, func() bool { return count(" attached") > 0 }) != nil {
		b.t.Skip("this system does not allow tracing another process: ", p.Tail())
	}
	return func(name string) int { return count(name + "(") }
}

// liveHeap returns the bytes on the node's heap after a garbage collection.
func (b budgetBed) liveHeap() (size int) {
	b.t.Helper()
	n := b.fleet.nodes[0]
	page, err := n.Get(b.t.Context(), n.Ports.Health, "/debug/pprof/heap?gc=1&debug=1")
	if err == nil {
		_, rest, _ := strings.Cut(string(page), "# HeapAlloc = ")
		_, err = fmt.Sscan(rest, &size)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return size
}
