package census

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const endpoint = "db:1433"

// connectTo opens a connection as a dial does, while the name resolves to ip. It returns nil if there is no room.
func connectTo(c *Census, ip string, now time.Time) *Entry {
	e, err := c.Admit(endpoint, now)
	if err != nil {
		return nil
	}
	c.Resolved("DB", []string{ip}, nil)
	if e.MayDial(ip, true) != nil {
		e.Release()
		return nil
	}
	e.Connected(ip)
	return e
}

func logIn(e *Entry, name string, now time.Time) error {
	e.Greeted(now)
	e.LoggedIn(name, nil, now)
	return e.Accepted()
}

// fill opens as many connections as the census allows, up to 10, and returns their number.
func fill(c *Census, ip, name string, now time.Time) (n int) {
	for ; n < 10; n++ {
		e := connectTo(c, ip, now)
		if e == nil {
			break
		}
		if logIn(e, name, now) != nil {
			e.Release()
			break
		}
	}
	return n
}

// movedFromFullServer returns a census whose three connections are at server A, which DNS has removed
// from the host name.
func movedFromFullServer() *Census {
	c := &Census{limit: 3}
	fill(c, "old", "A", epoch)
	c.Resolved("db", []string{"new"}, []string{"old"})
	return c
}

func excuses(t *testing.T, c *Census, want int) {
	t.Helper()
	if got, _ := c.Excused([]string{endpoint}); got != want {
		t.Fatalf("%d connections are excused, want %d", got, want)
	}
}

func TestAnotherServerTakesOverAMovedName(t *testing.T) {
	t.Parallel()
	c, now := movedFromFullServer(), epoch.Add(timeout)
	c.ReviewHosts(true, timeout, now.Add(-time.Second))
	refuses(t, c, endpoint, now, ErrFull)
	c.ReviewHosts(false, timeout, now)
	excuses(t, c, 0)
	c.ReviewHosts(true, timeout, now)
	excuses(t, c, 1)
	connectTo(c, "new", now).Release() // the new server is not up yet
	scout := connectTo(c, "new", now)
	refuses(t, c, endpoint, now, ErrFull)
	if most := c.Heaviest(); most != 3 {
		t.Errorf("%d connections are reported with the scout", most)
	}
	if err := logIn(scout, "B", now); err != nil {
		t.Fatal(err)
	}
	excuses(t, c, 3)
	if n := fill(c, "new", "B", now); n != 2 || c.Heaviest() != 3 {
		t.Errorf("%d more connections, and %d are reported", n, c.Heaviest())
	}
	scout.Release()
	if connectTo(c, "old", now) != nil {
		t.Error("the full server got a connection when the name returned")
	}
	c.Resolved("db", []string{"new"}, nil) // that was a stale cache
	c.ReviewHosts(true, timeout, now)
	excuses(t, c, 3)
}

func TestSecondAddressOfAServerGetsOneScout(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a", ""} {
		c, now := movedFromFullServer(), epoch.Add(timeout)
		c.ReviewHosts(true, timeout, now)
		scout := connectTo(c, "new", now)
		if err := logIn(scout, name, now); !errors.Is(err, ErrSameServer) {
			t.Fatalf("name %q: %v", name, err)
		}
		scout.Release()
		excuses(t, c, 0)
		refuses(t, c, endpoint, now, ErrFull)
		if declared, n := c.Declare(endpoint), fill(c, "new", name, now); declared != 3 || n != 3 || c.Heaviest() != 3 {
			t.Errorf("name %q: %d declared, %d opened, %d reported", name, declared, n, c.Heaviest())
		}
	}
}

// Other nodes may have asked for slots that the stuck connections still hold.
func TestScoutAfterALossOfSlots(t *testing.T) {
	t.Parallel()
	for slots := range 3 {
		c, now := movedFromFullServer(), epoch.Add(timeout)
		c.SetLimit(slots)
		c.ReviewHosts(true, timeout, now)
		if n := fill(c, "new", "B", now); n != slots {
			t.Errorf("%d connections in %d slots", n, slots)
		}
	}
}

// However a name moves, a server has at most one connection beyond the limit, which no client uses.
func TestMovingNamesKeepTheLimit(t *testing.T) {
	t.Parallel()
	const limit = 3
	type connection struct {
		*Entry
		at   string
		used bool
	}
	ips := []string{"A1", "A2", "B1", "B2", "C1"} // the letter is the server's name
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		c, now, ip := &Census{limit: limit}, epoch, ips[0]
		var open []*connection
		for step := range 200 {
			now = now.Add(timeout / 3)
			c.ReviewHosts(true, timeout, now)
			switch action, i := random.IntN(12), random.IntN(len(open)+1); {
			case action == 0:
				ip = ips[random.IntN(len(ips))]
				c.Resolved("db", []string{ip}, slices.DeleteFunc(slices.Clone(ips), func(s string) bool { return s == ip }))
			case action < 5 || i == len(open):
				if e := connectTo(c, ip, now); e != nil {
					open = append(open, &connection{Entry: e, at: ip[:1]})
				}
			case action == 5:
				open[i].Release()
				open = slices.Delete(open, i, i+1)
			case !open[i].loggedIn:
				open[i].used = logIn(open[i].Entry, open[i].at, now) == nil
			}
			all, used := map[string]int{}, map[string]int{}
			for _, o := range open {
				all[o.at]++
				if o.used {
					used[o.at]++
				}
				if all[o.at] > limit+1 || used[o.at] > min(limit, c.Heaviest()) {
					t.Fatalf("seed %d, step %d: %v are open, %v used, %d reported", seed, step, all, used, c.Heaviest())
				}
			}
		}
	}
}
