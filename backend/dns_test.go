package backend

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/netio/dnscache"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// followName keeps a connection open to the first address of every DNS response for two
// hours, and returns the times at which addresses were retired.
func followName(answer func(at time.Duration, lookup int) []string) (retired []time.Duration) {
	var h hostName
	start := time.Unix(1e9, 0)
	for at, lookup := time.Duration(0), 0; at < 2*time.Hour; at, lookup = at+h.interval(), lookup+1 {
		ips := answer(at, lookup)
		for range h.observe(ips, start.Add(at)) {
			retired = append(retired, at)
		}
		if a := h.address(ips[0]); a.cohort == nil {
			a.cohort = new(cohort)
		}
	}
	return retired
}

func oneOf(i int) []string { return []string{strconv.Itoa(i)} }

func TestRoundRobinDNSDoesNotChurn(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for name, tc := range map[string]struct {
		answer func(time.Duration, int) []string
		most   int
	}{
		"all addresses":  {func(_ time.Duration, n int) []string { return append(oneOf(n%2), oneOf(1-n%2)...) }, 0},
		"one of 2":       {func(_ time.Duration, n int) []string { return oneOf(n % 2) }, 0},
		"one of 8":       {func(_ time.Duration, n int) []string { return oneOf(n % 8) }, 0},
		"one at random":  {func(time.Duration, int) []string { return oneOf(rng.IntN(3)) }, 0},
		"cached for 60s": {func(at time.Duration, _ int) []string { return oneOf(int(at/time.Minute) % 2) }, 2},
	} {
		if retired := followName(tc.answer); len(retired) > tc.most {
			t.Errorf("%s: connections were retired at %v", name, retired)
		}
	}
}

func TestDNSChangeRetires(t *testing.T) {
	t.Parallel()
	const change = 10 * time.Minute
	for name, tc := range map[string]struct {
		during   func(since time.Duration, lookup int) int // selects the address that DNS returns after the change
		from, by time.Duration                             // earliest and latest expected time of the last retirement
		count    int
	}{
		"failover": {func(time.Duration, int) int { return 1 }, 0, 5 * time.Second, 1},
		"failback": {func(d time.Duration, _ int) int { return 1 - min(int(d/time.Minute), 1) }, time.Minute, time.Minute + 5*time.Second, 2},
		"caches that disagree for 30s": {func(d time.Duration, n int) int {
			return max(n%2, min(int(d/(30*time.Second)), 1))
		}, 30 * time.Second, 45 * time.Second, 1},
	} {
		retired := followName(func(at time.Duration, n int) []string {
			if at < change {
				return oneOf(0)
			}
			return oneOf(tc.during(at-change, n))
		})
		if len(retired) != tc.count || retired[tc.count-1] < change+tc.from || retired[tc.count-1] > change+tc.by {
			t.Errorf("%s: connections were retired at %v", name, retired)
		}
	}
}

func TestConnectionIsRetiredByDNSButNotByFailedLookups(t *testing.T) {
	t.Parallel()
	s := tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK(), serveBatches()})
	ip, port, _ := net.SplitHostPort(s.Addr())
	var events []Event
	tg, answer, failure := target(s), []string{ip}, error(nil)
	tg.Address, tg.Servers = "primary.test:"+port, NewServers(func(e Event) { events = append(events, e) })
	tg.LookupHost = func(context.Context, string) ([]string, error) { return answer, failure }
	c, err := Dial(t.Context(), tg, login(), Key{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	answer, failure = nil, errors.New("server misbehaving")
	for range 2 * minIdenticalLookups {
		_, _ = tg.lookup(t.Context(), "primary.test", 0)
	}
	if _, confirming := tg.Servers.dueNames(time.Now()); confirming || c.Retired() {
		t.Fatal("failed lookups count as a change")
	}
	answer, failure = []string{"127.0.0.9"}, nil
	_, _ = tg.lookup(t.Context(), "primary.test", 0)
	tg.CheckNames(t.Context())
	if want := (Event{Kind: AddressChanged, From: ip, To: "127.0.0.9"}); !c.Retired() || len(events) != 1 || events[0] != want {
		t.Errorf("retired: %v, events %v", c.Retired(), events)
	}
}

// A login can reach the old primary just as it becomes a readable secondary.
func TestRoleErrorConfirmsDNSChange(t *testing.T) {
	t.Parallel()
	const host = "primary.test"
	for name, tc := range map[string]struct {
		number  int32
		after   time.Duration
		earlier []int
		want    bool
	}{
		"failover":       {983, time.Second, nil, true},
		"wrong password": {18456, time.Second, nil, false},
		"much later":     {983, 2 * demotionWindow, nil, false},
		"round robin":    {983, time.Second, []int{0, 1, 0, 1}, false},
	} {
		s, now := NewServers(nil), time.Now()
		for _, ip := range append(tc.earlier, 0) {
			s.recordLookup(host, &dnscache.Answer{IPs: oneOf(ip), At: now})
		}
		search := (&Target{Address: host + ":1433", Servers: s}).Search(login())
		search.Failed(search.Next(), &LoginError{Errors: []*tds.ServerError{{Number: tc.number}}})
		early := s.ipCohort(host, "0", now)
		now = now.Add(tc.after)
		s.recordLookup(host, &dnscache.Answer{IPs: oneOf(1), At: now})
		late, moved := s.ipCohort(host, "0", now), s.ipCohort(host, "1", now)
		if early.isRetired() != tc.want || late.isRetired() != tc.want || moved.isRetired() {
			t.Errorf("%s: retired: early login %t, late login %t, new address %t", name, early.isRetired(), late.isRetired(), moved.isRetired())
		}
	}
}
