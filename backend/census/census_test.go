package census

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const timeout = 12 * time.Second

var epoch = time.Unix(1e9, 0)

func loggedIn(t *testing.T, c *Census, address, name string, now time.Time) *Entry {
	t.Helper()
	e, err := c.Admit(address, now)
	if err != nil {
		t.Fatalf("%s: %v", address, err)
	}
	e.Greeted(now)
	e.LoggedIn(name, nil, now)
	return e
}

func refuses(t *testing.T, c *Census, address string, now time.Time, want error) {
	t.Helper()
	if _, err := c.Admit(address, now); !errors.Is(err, want) {
		t.Fatalf("%s: got %v, want %v", address, err, want)
	}
}

func TestOnlyAServerWithAnotherNameTakesOver(t *testing.T) {
	t.Parallel()
	c, now := &Census{limit: 2}, epoch
	for _, known := range [][2]string{{"other", "B"}, {"alias", "a"}, {"listener", "B"}, {"listener", "C"}, {"nameless", ""}} {
		loggedIn(t, c, known[0], known[1], now).Release()
	}
	for range 2 {
		loggedIn(t, c, "hung", "A", now).Unanswered(now)
	}
	now = now.Add(2 * timeout)
	if stopped := c.Review(false, timeout, now); !slices.Equal(stopped, []string{"hung"}) {
		t.Fatalf("stopped: %v", stopped)
	}
	refuses(t, c, "hung", now, ErrSilent)
	for _, address := range []string{"alias", "listener", "nameless", "unknown"} {
		refuses(t, c, address, now, ErrFull)
		if n, _ := c.Excused([]string{"hung", address}); n != 0 {
			t.Errorf("%d connections are excused for %s", n, address)
		}
	}
	first, err := c.Admit("other", now)
	if err != nil {
		t.Fatal(err)
	}
	refuses(t, c, "other", now, ErrFull) // refused until the first login has confirmed the server's name
	first.LoggedIn("B", nil, now)
	loggedIn(t, c, "other", "B", now)
	refuses(t, c, "other", now, ErrFull)
	if all, closed := c.Excused([]string{"hung", "other"}); all != 2 || closed != 2 || c.Heaviest() != 2 {
		t.Errorf("excused %d and %d, heaviest %d", all, closed, c.Heaviest())
	}
}

func TestSilentServerGetsOneProbe(t *testing.T) {
	t.Parallel()
	c, now := &Census{limit: 10}, epoch.Add(time.Second)
	attempt, _ := c.Admit("a", now)
	attempt.Unanswered(now.Add(timeout))
	c.Review(false, timeout, now.Add(timeout))
	refuses(t, c, "a", now.Add(timeout), ErrSilent)
	now = now.Add(silentProbeInterval)
	probe, err := c.Admit("a", now)
	if err != nil {
		t.Fatal(err)
	}
	refuses(t, c, "a", now.Add(time.Hour), ErrSilent)
	probe.Greeted(now)
	loggedIn(t, c, "a", "A", now)
}

func TestServerThatSendsDataIsResponsive(t *testing.T) {
	t.Parallel()
	c, ago := &Census{limit: 2}, time.Second
	loggedIn(t, c, "a", "A", epoch).Unanswered(epoch) // the close is unanswered, as during a long rollback
	loggedIn(t, c, "a", "A", epoch).LoggedIn("A", func() time.Duration { return ago }, epoch)
	if stopped := c.Review(false, timeout, epoch.Add(time.Minute)); stopped != nil {
		t.Errorf("stopped: %v", stopped)
	}
	ago += time.Minute
	c.Review(false, timeout, epoch.Add(2*time.Minute))
	if c.Responsive("a") {
		t.Error("a server that has sent nothing is responsive")
	}
}

func TestVisitsBackOffUntilOneIsAnswered(t *testing.T) {
	t.Parallel()
	c, visits := &Census{limit: 1}, 0
	for minute := range 60 {
		visits += len(c.DueVisits([]string{"b"}, epoch.Add(time.Duration(minute)*time.Minute)))
	}
	loggedIn(t, c, "b", "B", epoch)
	if later := c.DueVisits([]string{"b"}, epoch.Add(24*time.Hour)); visits != 7 || later != nil {
		t.Errorf("%d visits in an hour, and then %v", visits, later)
	}
}

// modelNode is a node of a fleet. It returns slots as the slot protocol does: it lowers its
// limit first, and keeps a slot for each connection at its most loaded server.
type modelNode struct {
	Census
	owned int
	conns []*modelConn
}

type modelConn struct {
	entry           *Entry
	server          string
	session, closed bool
}

// Nodes dial any address at any time, servers hang and wake, and slots move between the nodes.
// Each server counts the connections that are sessions or can still become one.
func TestNoServerExceedsTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 6
	addresses, serverOf := []string{"a", "alias", "b", "c"}, []string{"A", "A", "B", "C"}
	overlaps := 0
	for seed := range uint64(60) {
		rnd, now, hung := rand.New(rand.NewPCG(seed, 1)), epoch, map[string]bool{}
		nodes := []*modelNode{{owned: limit / 2}, {owned: limit / 2}}
		for _, n := range nodes {
			n.SetLimit(n.owned)
		}
		for step := range 1500 {
			now = now.Add(time.Duration(rnd.IntN(2000)+1) * time.Millisecond)
			i, at := rnd.IntN(2), rnd.IntN(len(addresses))
			n, other := nodes[i], nodes[1-i]
			switch op := rnd.IntN(20); {
			case op == 0:
				hung[serverOf[at]] = !hung[serverOf[at]]
			case op == 1:
				n.SetLimit(rnd.IntN(n.owned + 1))
				given := n.owned - min(n.owned, max(n.limit, n.Heaviest()))
				n.owned, other.owned = n.owned-given, other.owned+given
				other.SetLimit(other.owned)
			case op == 2 && addresses[at] == "c":
				n.Declare("c")
			case op < 4:
				n.Review(rnd.IntN(4) > 0, timeout, now)
			case op < 11:
				if e, err := n.Admit(addresses[at], now); err == nil {
					n.conns = append(n.conns, &modelConn{entry: e, server: serverOf[at]})
				}
			case len(n.conns) > 0:
				n.advance(rnd.IntN(len(n.conns)), hung, now)
			}
			counts, total := map[string]int{}, 0
			for _, c := range slices.Concat(nodes[0].conns, nodes[1].conns) {
				if c.session || !c.closed {
					total++
					if counts[c.server]++; counts[c.server] > limit {
						t.Fatalf("seed %d, step %d: %s has more than %d connections", seed, step, c.server, limit)
					}
				}
			}
			if total > limit {
				overlaps++
			}
		}
	}
	if overlaps == 0 {
		t.Error("no slot was ever used at two servers")
	}
}

// advance moves connection i to the next stage of its life cycle.
func (n *modelNode) advance(i int, hung map[string]bool, now time.Time) {
	switch c := n.conns[i]; {
	case hung[c.server]:
		if !c.closed {
			c.closed = true
			c.entry.Unanswered(now)
		}
	case !c.session && !c.closed:
		c.session = true
		c.entry.Greeted(now)
		c.entry.LoggedIn(c.server, nil, now)
	default:
		c.entry.Answered(now)
		c.entry.Release()
		n.conns = slices.Delete(n.conns, i, i+1)
	}
}

func TestHandshakesWaitForTheFirstOne(t *testing.T) {
	t.Parallel()
	for _, want := range []error{nil, ErrSilent} {
		synctest.Test(t, func(t *testing.T) {
			c, results := &Census{limit: 5}, make(chan error, 3)
			end, _ := c.AwaitTurn(t.Context(), "a")
			for range cap(results) {
				go func() {
					_, err := c.AwaitTurn(t.Context(), "a")
					results <- err
				}()
			}
			synctest.Wait()
			if len(results) > 0 {
				t.Fatal("a second handshake began")
			}
			if want == nil {
				loggedIn(t, c, "a", "A", time.Now())
			}
			end(want != nil)
			for range cap(results) {
				if err := <-results; !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
		})
	}
}

func TestDeclarationLastsAsLongAsTheOldConnections(t *testing.T) {
	t.Parallel()
	c := &Census{limit: 1}
	old := loggedIn(t, c, "hung", "A", epoch)
	refuses(t, c, "standby", epoch, ErrFull)
	if first, again := c.Declare("STANDBY"), c.Declare("standby"); first != 1 || again != 1 {
		t.Errorf("declared %d and %d connections", first, again)
	}
	loggedIn(t, c, "standby", "A", epoch) // the standby is a clone, so it reports the same server name
	for _, address := range []string{"hung", "standby", "third"} {
		refuses(t, c, address, epoch, ErrFull)
	}
	if n, _ := c.Excused([]string{"standby"}); n != 1 || c.Heaviest() != 1 {
		t.Errorf("excused %d, heaviest %d", n, c.Heaviest())
	}
	old.Release()
	refuses(t, c, "hung", epoch, ErrFull) // the hung server's address may now lead to the standby
}

func TestUnreachableConnectionsMakeAFullServerSilent(t *testing.T) {
	t.Parallel()
	for _, recovers := range []bool{false, true} {
		c := &Census{limit: 1}
		e := loggedIn(t, c, "a", "A", epoch)
		e.SetUnreachable(true, epoch.Add(time.Hour))
		e.SetUnreachable(!recovers, epoch.Add(time.Hour+time.Second))
		if stopped := c.Review(false, timeout, epoch.Add(time.Hour+timeout-1)); stopped != nil {
			t.Errorf("stopped early: %v", stopped)
		}
		c.Review(false, timeout, epoch.Add(time.Hour+timeout))
		if e.Silent() == recovers {
			t.Errorf("the network recovers: %t; silent: %t", recovers, e.Silent())
		}
	}
}
