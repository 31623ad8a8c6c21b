package mishap

import (
	"database/sql"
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
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

const (
	// featuredPerSeed is the number of a seed's rounds that feature an errand. In one further round, the lock ends as a
	// cancel arrives.
	featuredPerSeed = 4
	shortLockSeeds  = 3
)

var lockSeeds = flag.Uint64("locks.seeds", 0, "number of seeds of TestLockQueues, starting at -mishap.seed")

func TestLockQueues(t *testing.T) {
	cycle := (len(errands) + featuredPerSeed - 1) / featuredPerSeed // so many seeds feature every errand
	n := *lockSeeds
	if n == 0 {
		n = uint64(cycle)
		if testing.Short() {
			n = shortLockSeeds
		}
	}
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		t.Run(fmt.Sprint("seed=", seed), nodetest.Virtual(func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			pooled, direct := newBranch(t), newBranch(t)
			pooled.startNode()
			for i := 0; i <= featuredPerSeed && !t.Failed(); i++ {
				featured, races := errands[(int(seed)+i*cycle)%len(errands)], i == featuredPerSeed
				for races && featured.is(timed) {
					featured = pick(random, errands...)
				}
				r := newRound(random, i+1, featured, races)
				got, want := pooled.play(r), direct.play(r)
				got.compare(want)
				got.requireSetAside()
			}
		}))
	}
}

// Programs have the same command timeout, so the waiter that remains on the server keeps giving up just before the others.
func TestTimeoutsInALockQueue(t *testing.T) {
	for _, gap := range []time.Duration{20 * time.Millisecond, 150 * time.Millisecond} {
		t.Run(fmt.Sprint("gap=", gap), nodetest.Virtual(func(t *testing.T) {
			random := rand.New(rand.NewPCG(*firstSeed, 0))
			r := &round{change: noChange, length: shortestLock, blocker: role{job: 100, driver: freeTDS, mode: manual}}
			for i := range maxRoles {
				p := r.add(random, cancelsWrite)
				p.start, p.timeout = time.Duration(i)*gap, rushEnds+time.Second
			}
			pooled, direct := newBranch(t), newBranch(t)
			pooled.startNode()
			got := pooled.play(r)
			got.compare(direct.play(r))
			got.requireSetAside()
		}))
	}
}

// A branch is a server with row locks, whose programs connect through a node or directly.
type branch struct {
	*site
	server, address net.Addr
	console         *sql.Conn
	current         atomic.Pointer[performance]
}

func newBranch(t *testing.T) *branch {
	b := &branch{site: &site{t: t}}
	b.server = nodetest.Server(t, sandbox.Options{
		Databases: []string{"app1", "app2"}, Encryption: sandbox.EncryptionOff, RowLocks: true,
		OnAttention: func(int) {
			if p := b.current.Load(); p != nil {
				p.onAttention()
			}
		},
	}).Addr()
	b.address, b.auditor = b.server, b.connect(b.server, tds.V74)
	for _, text := range lockSchema {
		b.direct(text)
	}
	for me := 1; me <= maxRoles; me++ {
		b.direct(strings.ReplaceAll(ownSchema, "{me}", fmt.Sprint(me)))
	}
	return b
}

func (b *branch) startNode() {
	b.node = nodetest.Start(b.t, nodeConfig(b.server.(*net.TCPAddr), lockPoolSize))
	b.address, b.console = b.node.TDS(), b.node.Console(b.t, configs.RoleAdmin)
	for i := range lockPoolSize {
		b.neighbors = append(b.neighbors, b.connect(b.address, []tds.Version{tds.V71, tds.V74}[i%2]))
	}
	b.wait(5 * time.Second) // for the self-test of inspection
}

// A performance is a round on one branch.
type performance struct {
	*branch
	*round
	tellers []*teller
	stored  map[string][]string // by job; the shared rows are under "0"

	cancels  atomic.Int64
	raced    chan struct{}   // closed when the lock must end early
	setAside map[string]bool // by host name
}

func (b *branch) play(r *round) *performance {
	p := &performance{branch: b, round: r, raced: make(chan struct{}), setAside: map[string]bool{}}
	b.beganAt = time.Now()
	for _, role := range r.roles {
		p.enter(role, b.address).open()
	}
	address := b.address
	if r.outside {
		address = b.server
	}
	blocker := p.enter(r.blocker, address)
	blocker.open()
	blocker.act(texts(show("price", "FROM stock WITH (XLOCK) WHERE id = 1"), show("id", "FROM gates WITH (XLOCK) WHERE id = 1")))
	p.changePrice(blocker, changeFirst)

	b.beganAt = time.Now()
	b.current.Store(p)
	var running sync.WaitGroup
	for _, teller := range p.tellers[:len(r.roles)] {
		running.Go(func() {
			b.wait(teller.start)
			teller.act(teller.actions)
			teller.finish(teller.aborts)
		})
	}
	if r.alters {
		dba := p.enter(role{errand: errand{name: "alters"}, driver: freeTDS, mode: automatic, timeout: rushEnds + time.Second}, address)
		running.Go(func() {
			b.wait(firstArrival / 2)
			dba.act([]action{{text: fmt.Sprintf("ALTER TABLE stock ADD extra%d int", r.number), cancels: r.abandons}})
		})
	}
	running.Go(p.rush)
	p.block(blocker)
	running.Wait()
	b.current.Store(nil)

	for _, teller := range p.tellers {
		_ = teller.client.Close()
	}
	b.wait(time.Second)
	p.readStored()
	return p
}

func (p *performance) enter(r role, address net.Addr) *teller {
	login := tds.Login7{Version: r.driver.version, Database: "app1", HostName: r.host()}
	if r.driver.beginsItself {
		login.CltIntName = "ODBC"
	}
	t := &teller{role: r, site: p.site, client: p.logIn(address, login)}
	p.tellers = append(p.tellers, t)
	return t
}

func (p *performance) changePrice(blocker *teller, when priceChange) {
	if p.change == when {
		blocker.act(texts("UPDATE stock SET price = price + 1 WHERE id = 1"))
	}
}

// block waits for the end of the lock, and ends it.
func (p *performance) block(blocker *teller) {
	select {
	case <-time.After(p.length):
	case <-p.raced:
	}
	p.changePrice(blocker, changeLast)
	blocker.finish(blocker.aborts)
	if p.again {
		blocker.control(blocker.driver.begin)
		blocker.act(texts(show("price", "FROM stock WITH (XLOCK) WHERE id = 1")))
		p.wait(time.Second)
		blocker.finish(true)
	}
}

// onAttention delays a cancel. In a race, the requests that have been canceled complete first.
func (p *performance) onAttention() {
	delay := p.cancelDelay
	if p.race > 0 && p.node != nil {
		delay = 300 * time.Millisecond
		if p.cancels.Add(1) == int64(p.race) {
			close(p.raced)
		}
	}
	p.wait(delay)
}

// rush makes the pool short of connections, and notes who is set aside meanwhile.
func (p *performance) rush() {
	if p.node == nil {
		return
	}
	p.wait(rushBegins)
	var running sync.WaitGroup
	for _, c := range p.neighbors {
		running.Go(func() {
			for time.Since(p.beganAt) < rushEnds {
				if _, err := exchange(c, batch(read, "WAITFOR DELAY '00:00:00.150'")); err != nil {
					p.t.Errorf("%v: a neighbor: %v", p.round, err)
					return
				}
			}
		})
	}
	p.wait(rushEnds - rushBegins)
	p.noteSetAside()
	running.Wait()
}

func (p *performance) noteSetAside() {
	rows, err := nodetest.QueryRows(p.t.Context(), p.console, "SHOW QUEUE")
	if err != nil {
		p.t.Error(err)
	}
	for _, row := range rows {
		if row["wait_type"] == string(wait.Lock) {
			p.setAside[row["host"]] = true
		}
	}
}

func (p *performance) readStored() {
	p.stored = map[string][]string{}
	for _, row := range p.direct("SELECT CONCAT(job, ' ledger ', n) FROM ledger ORDER BY job, n " +
		"SELECT CONCAT('0 stock ', price, ' ', sold) FROM stock SELECT CONCAT('0 gates ', passed) FROM gates DELETE ledger") {
		job, rest, _ := strings.Cut(row, " ")
		p.stored[job] = append(p.stored[job], rest)
	}
}

// compare requires the answers and rows of a direct connection. The exception is a skipped request, whose
// transaction must store nothing.
func (p *performance) compare(direct *performance) {
	for i, got := range p.tellers {
		want, job := direct.tellers[i], fmt.Sprint(got.job)
		switch {
		case got.is(skippable) && got.refused:
			delete(direct.stored, job)
		case !slices.Equal(got.answers, want.answers):
			p.t.Errorf("%v: %v\nthrough the node:\n%s\ndirectly:\n%s", p.round, got.role, strings.Join(got.trace, "\n"), strings.Join(want.trace, "\n"))
		case !got.is(timed) && got.name != "alters" && slices.ContainsFunc(got.answers, func(a string) bool { return strings.Contains(a, errTimeout.Error()) }):
			p.t.Errorf("%v: %v has timed out, even directly:\n%s", p.round, got.role, strings.Join(want.trace, "\n"))
		}
	}
	if !maps.EqualFunc(p.stored, direct.stored, slices.Equal) {
		p.t.Errorf("%v has stored\n%v, and directly\n%v", p.round, p.stored, direct.stored)
	}
}

// requireSetAside checks that the round has tested what it is meant to.
func (p *performance) requireSetAside() {
	switch featured := p.roles[1]; {
	case p.race > 0:
		if !closed(p.raced) {
			p.t.Errorf("%v: no cancel has ended the lock", p.round)
		}
	case featured.is(undoable) && !p.setAside[featured.host()]:
		p.t.Errorf("%v: %v, was not set aside, unlike %v:\n%s", p.round, featured, slices.Sorted(maps.Keys(p.setAside)), strings.Join(p.tellers[1].trace, "\n"))
	}
}
