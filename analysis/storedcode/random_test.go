package storedcode

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// Under random changes, failures and evictions, a request never gets a summary that is older than the
// last change event before the request began, and everything settles once the failures end.
func TestRandomSchedules(t *testing.T) {
	t.Parallel()
	for seed := range uint64(shortOr(10, 150)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { simulate(t, func(r *rig) { newSchedule(r, seed).run() }) })
	}
}

// schedule is one random test run. Each of its databases has a procedure "p", which leaves behind
// a table named after its version, and a procedure "caller", which runs "p" in the next database.
type schedule struct {
	*rig
	seed      uint64
	names     []string
	bucket    bool
	announced []int // each database's code version at its last change event; guarded by the server's lock
}

func newSchedule(r *rig, seed uint64) *schedule {
	s := &schedule{rig: r, seed: seed, names: r.tenants("t", 4), bucket: seed%2 == 0, announced: make([]int, 4)}
	r.lib.Pool = func() (int, int) { return []int{1, 4, 16}[seed%3], 0 }
	if seed%5 == 0 {
		r.lib.Cache = &Cache{MaxBytes: 6 << 10}
	}
	if s.bucket {
		r.lib.SetLogin(r.owner("sluice"))
	}
	for i, name := range s.names {
		r.create(name, versioned(0), proc("caller", "EXEC "+s.names[(i+1)%len(s.names)]+".dbo.p"))
	}
	return s
}

func versioned(version int) object { return proc("p", fmt.Sprintf("SELECT 1 INTO ##v%d", version)) }

func (s *schedule) run() {
	random := rand.New(rand.NewPCG(s.seed, 0))
	s.set(faults{
		queryDuration: func(query) time.Duration {
			return map[bool]time.Duration{true: time.Hour, false: time.Duration(random.IntN(40)) * ms}[random.IntN(150) == 0]
		},
		fails: func(query) error {
			return map[bool]error{true: temporaryErrors[random.IntN(5)]}[random.IntN(12) == 0]
		},
		reject: func(*account, string) error { return map[bool]error{true: errReset}[random.IntN(20) == 0] },
	})
	end := time.Now().Add(10 * time.Second)
	var all sync.WaitGroup
	var clients []*client
	for i := range 6 {
		login := s.owner(fmt.Sprint("u", i%3))
		if s.bucket {
			login.noViewDefinition = s.names
		}
		k := s.client(login, s.names[i%len(s.names)])
		clients = append(clients, k)
		all.Go(func() { s.use(k, rand.New(rand.NewPCG(s.seed, uint64(i+2))), end) })
	}
	s.change(rand.New(rand.NewPCG(s.seed, 1)), end)
	all.Wait()

	s.set(faults{})
	advanceTime(searchTimeout + 2*maxRetryDelay)
	for _, k := range clients {
		s.equal("unread code is read", k.followCalls(maxRetryDelay, nil), true)
		for _, text := range []string{"EXEC p", "EXEC caller"} {
			s.equal("unread in the end", s.request(k, text).Unread(), "[]")
		}
	}
	s.equal("holds", s.lib.Status().Holds, 0)
	for _, k := range clients {
		k.Close()
	}
	advanceTime(time.Minute)
	status := s.lib.Status()
	s.equal("checked, queued and open", []int{status.Checked, status.Queued, s.open}, "[0 0 0]")
	size, _ := s.lib.pool()
	s.between("connections", s.peak, 1, maxWorkers(size))
}

func (s *schedule) change(random *rand.Rand, end time.Time) {
	for version := 1; time.Now().Before(end); version++ {
		testwait.Pause(context.Background(), time.Duration(random.IntN(400))*ms)
		i := random.IntN(len(s.names))
		s.create(s.names[i], versioned(version))
		switch random.IntN(10) {
		case 0:
			continue // this change bypasses Sluice
		case 1:
			s.lib.Reread(s.names[i])
		case 2:
			s.lib.Clear()
		default:
			s.lib.Changed(s.names[i])
		}
		s.locked(func() { s.announced[i] = version })
	}
}

func (s *schedule) use(k *client, random *rand.Rand, end time.Time) {
	for time.Now().Before(end) {
		testwait.Pause(context.Background(), time.Duration(random.IntN(300))*ms)
		if random.IntN(10) == 0 {
			k.Close()
			k.place.Database = s.names[random.IntN(len(s.names))]
		}
		k.calls = append(k.calls, k.Ran(s.request(k, []string{"EXEC p", "EXEC caller"}[random.IntN(2)]))...)
		k.followCalls(0, nil)
	}
}

// request prepares a call, and checks the version of the summary that it gets.
func (s *schedule) request(k *client, text string) *statement.Verdict {
	i, least := slices.Index(s.names, k.place.Database), 0
	if text != "EXEC p" {
		i = (i + 1) % len(s.names)
	}
	s.locked(func() { least = s.announced[i] })
	begun := time.Now()
	v := k.prepare(text)
	s.between("wait in ms", int(time.Since(begun)/ms), 0, int(MaxWait/ms))
	if len(v.Unread()) == 0 {
		var state statement.State
		state.Apply(v, statement.Outcome{})
		version := -1
		for _, pin := range state.Pins() {
			if _, err := fmt.Sscanf(pin.Name, "##v%d", &version); err != nil {
				s.t.Errorf("%s pins %v for %q", text, pin.Reason, pin.Name)
			}
		}
		s.between(text+" in "+k.place.Database+": version", version, least, 1000)
	}
	return v
}
