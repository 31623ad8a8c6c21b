package bucket

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

// TestRandomSchedules checks the invariants under many random schedules.
func TestRandomSchedules(t *testing.T) {
	seeds, steps := uint64(3000), 300
	if testing.Short() || raceEnabled {
		seeds = 300
	}
	for seed := range seeds {
		if err := newModel(seed).run(steps); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestRareSchedules plays schedules that reach states which most others miss.
func TestRareSchedules(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{
		2246,                    // a waiter with a revoked password loses the last connection with its key
		572, 8603, 10662, 11187, // a waiter with a revoked password cannot use other slots while its key's connection is leased
		1471, 2407, // a login that bypasses a breaker must not pass waiters that the outage does not affect
		7847,       // a usage report is due while a lease is resting
		5675, 5987, // a connection is idle while the queue is being replaced
	} {
		for _, background := range []bool{false, true} {
			m := newModel(seed)
			m.background = background
			if err := m.run(300); err != nil {
				t.Errorf("seed %d, background %t: %v", seed, background, err)
			}
		}
	}
}

// TestModelNotices injects faults that the model must detect. Otherwise a pass of TestRandomSchedules
// would prove nothing.
func TestModelNotices(t *testing.T) {
	if testing.Short() {
		t.Skip("tests the model; TestRandomSchedules tests the bucket")
	}
	if raceEnabled {
		t.Skip("has one goroutine: see raceEnabled")
	}
	once := func(f func(m *model, e effect) []effect) func() func(*model, effect) []effect {
		return func() func(*model, effect) []effect { return f }
	}
	tests := []struct {
		name  string
		says  string // substring of the expected violation
		wrong func() func(m *model, e effect) []effect
	}{
		{"one slot too many", "limit", once(func(m *model, e effect) []effect {
			m.st.settings.Limit = m.limit + 1
			return []effect{e}
		})},
		{"slot counted back twice", "in fact", once(func(m *model, e effect) []effect {
			if _, ok := e.(doClean); ok {
				m.st.conns.open--
			}
			return []effect{e}
		})},
		{"slot lost", "in fact", once(func(m *model, e effect) []effect {
			if _, ok := e.(doRefuse); ok {
				m.st.conns.open++
			}
			return []effect{e}
		})},
		{"answered twice", "answered twice", once(func(m *model, e effect) []effect {
			if _, ok := e.(doRefuse); ok {
				return []effect{e, e}
			}
			return []effect{e}
		})},
		{"never answered", "never answered", once(func(m *model, e effect) []effect {
			if r, ok := e.(doRefuse); ok && r.req.Session%7 == 0 {
				return nil
			}
			return []effect{e}
		})},
		{"a pause that ends by itself", "while the bucket is paused", once(func(m *model, e effect) []effect {
			m.st.paused = false
			return []effect{e}
		})},
		{"every password is right", "unproven", once(func(m *model, e effect) []effect {
			for _, c := range m.clients {
				if c.password == "wrong" && m.waits(c) {
					m.st.logins.Accepted(c.req.loginID(), m.now)
				}
			}
			return []effect{e}
		})},
		{"a password is right in every database", "unproven", once(func(m *model, e effect) []effect {
			for _, c := range m.clients {
				elsewhere := request(0, c.req.Key.User, map[string]string{"db1": "db2", "db2": "db1"}[c.req.Key.Database], c.password)
				if m.waits(c) && m.proven(elsewhere) {
					m.st.logins.Accepted(c.req.loginID(), m.now)
				}
			}
			return []effect{e}
		})},
		{"a storm on a server that is away", "to a server that is away", once(func(m *model, e effect) []effect {
			m.st.reach.serverBreaker = breaker{}
			return []effect{e}
		})},
		{"a storm on a database that is away", "to a database that is away", once(func(m *model, e effect) []effect {
			for to := range m.st.reach.unavailable {
				m.st.reach.unavailable[to] = &breaker{failures: 1}
				m.st.reach.pendingLoginsTo[to] = 0
			}
			return []effect{e}
		})},
		{"refused instead of waiting", "left to wait", once(func(m *model, e effect) []effect {
			if r := m.st.queue.head; r != nil && m.outageDetected {
				return append(m.st.refuse(r, errUnreachable), e)
			}
			return []effect{e}
		})},
		{"a breaker that stays open", "", once(func(m *model, e effect) []effect {
			if _, ok := e.(doRetry); ok {
				return nil
			}
			return []effect{e}
		})},
		{"a database that is not let go of", "needs alone", once(func(m *model, e effect) []effect {
			clear(m.st.vacancies.vacant)
			return []effect{e}
		})},
		{"proof never ages", "unproven", once(func(m *model, e effect) []effect {
			m.st.logins.SetMaxAge(1000 * time.Hour)
			return []effect{e}
		})},
		{"last come, first served", "before session", once(func(m *model, e effect) []effect {
			m.st.arrivals = 1<<32 - 2*uint64(len(m.clients))
			return []effect{e}
		})},
		{"newcomers first", "waits for", once(func(m *model, e effect) []effect {
			if _, ok := e.(doServeNext); ok {
				return nil
			}
			return []effect{e}
		})},
		{"idle connections that nobody is asked about", "idle connection of its key", once(func(m *model, e effect) []effect {
			clear(m.st.queue.groups.byKey)
			return []effect{e}
		})},
		{"a replacement at every mismatch", "avoidable", once(func(m *model, e effect) []effect {
			m.st.pace.last = time.Time{}
			return []effect{e}
		})},
		{"overtaken without a bound", "overtaken for", once(func(m *model, e effect) []effect {
			m.st.pace.last = m.now
			for _, r := range m.st.pending {
				r.overtakenAt = time.Time{}
			}
			return []effect{e}
		})},
		{"a question to the queue unheard", "", func() func(m *model, e effect) []effect {
			n := 0
			return func(m *model, e effect) []effect {
				m.dropsQueueCall = func() bool { n++; return n == 30 }
				return []effect{e}
			}
		}},
		{"one entitled slot too many", "limit", once(func(m *model, e effect) []effect {
			m.st.entitlement.slots = m.limit + 1
			return []effect{e}
		})},
		{"old version obeyed", "old version", once(func(m *model, e effect) []effect {
			m.st.entitlement.version = 0
			return []effect{e}
		})},
		{"lost lease forgotten", "in fact", once(func(m *model, e effect) []effect {
			if _, ok := e.(doRevokeLease); ok {
				return nil
			}
			return []effect{e}
		})},
		{"one cut too many", "are left", once(func(m *model, e effect) []effect {
			if _, ok := e.(doRevokeLease); !ok || m.st.entitlement.slots < 1 {
				return []effect{e}
			}
			m.st.entitlement.slots--
			out := m.st.conns.abortExcess(m.st.limit(), m.st.accounts, m.st.now)
			m.st.entitlement.slots++
			return append(out, e)
		})},
		{"force spares leases", "are kept open", once(func(m *model, e effect) []effect {
			if c, ok := e.(doRevokeLease); ok {
				m.st.conns.leases[c.lease.session] = c.lease
				r := m.clients[c.lease.session].req
				m.st.accounts.chargeInAdvance(r, m.now)
				c.lease.charge, r.charged = r.charge, 0
				m.st.conns.closing--
				return nil
			}
			return []effect{e}
		})},
		{"cut connection used again", "", once(func(m *model, e effect) []effect {
			if a, ok := e.(doAbort); ok {
				a.cleaning.aborted = false
				m.st.conns.aborting--
			}
			return []effect{e}
		})},
		{"acknowledgement forgotten", "not reported", once(func(m *model, e effect) []effect {
			m.st.entitlement.acked = true
			return []effect{e}
		})},
		{"fall not reported", "not reported", once(func(m *model, e effect) []effect {
			m.st.entitlement.reported.Open = m.st.conns.open
			return []effect{e}
		})},
		{"every grant reported", "needless", once(func(m *model, e effect) []effect {
			if _, ok := e.(doGrant); ok {
				m.st.entitlement.acked = false
			}
			return []effect{e}
		})},
		{"a connection that rests is handed out", "", once(func(m *model, e effect) []effect {
			for _, l := range m.st.conns.leases {
				if l.phase.Load() == resting {
					m.st.conns.idle.put(l.Conn)
				}
			}
			return []effect{e}
		})},
		{"recalled in silence", "", once(func(_ *model, e effect) []effect {
			if _, ok := e.(doRecalled); ok {
				return nil
			}
			return []effect{e}
		})},
		{"rests though others wait", "while others wait", once(func(m *model, e effect) []effect {
			m.st.conns.rests = &restSignals{restingCount: new(atomic.Int64)} // the governor and its leases no longer share their signals
			return []effect{e}
		})},
		{"connection in two places", "", func() func(m *model, e effect) []effect {
			return func(m *model, e effect) []effect {
				if g, ok := e.(doGrant); ok && g.lease.Warm {
					m.st.conns.idle.put(g.lease.Conn)
				}
				return []effect{e}
			}
		}},
		{"dead session keeps its slot", "", func() func(m *model, e effect) []effect {
			return func(m *model, e effect) []effect {
				if g, ok := e.(doGrant); ok && m.clients[g.req.Session].stopped {
					delete(m.st.conns.leases, actor.ID(g.req.Session))
				}
				return []effect{e}
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var other error
			for seed := range uint64(4000) {
				m := newModel(seed)
				m.mutate = tt.wrong()
				if err := m.run(300); err != nil {
					if strings.Contains(err.Error(), tt.says) {
						t.Logf("seed %d: %v", seed, err)
						return
					}
					other = err
				}
			}
			t.Fatalf("not noticed; instead: %v", other)
		})
	}
}
