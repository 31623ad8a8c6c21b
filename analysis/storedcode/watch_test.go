package storedcode

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

const (
	largeStamp = 100 * ms
	largePoll  = 10 * ms
	// watchedDelay is the time within which a change in a watched bucket must be noticed.
	watchedDelay = 2 * time.Second
)

func largeCatalog(q query) time.Duration {
	return map[string]time.Duration{"stamp": largeStamp, "poll": largePoll}[q.kind]
}

// joinFleet configures the library like that of one of several nodes with inspection.
func (r *rig) joinFleet(nodes int) {
	r.lib.Nodes = func() int { return nodes }
	r.lib.Sharers = func() int { return 2 * nodes }
	r.lib.Budget = func() float64 { return DefaultBudget / float64(nodes) }
	r.set(faults{queryDuration: largeCatalog})
}

// knows reports whether a request that cannot wait would see that p opens a key, or treat p as unread.
func (k *client) knows(opens bool) bool {
	k.Begin(k.rig.lib, k.place, k.login)
	v := k.analyzeBatch("EXEC p")
	return len(v.Unread()) > 0 || v.Pins() == opens
}

// deploy changes p on the server, and checks that each client's node has noticed within watchedDelay.
func deploy(opens bool, clients ...*client) {
	for _, k := range clients {
		k.rig.create("db", proc("p", map[bool]string{true: opensKey, false: "RETURN"}[opens]))
	}
	work(watchedDelay-ms, clients...)
	for i, k := range clients {
		k.rig.t.Helper()
		if !k.knows(opens) {
			k.rig.t.Fatalf("client %d: the change has not been noticed", i)
		}
	}
	for _, k := range clients {
		k.pins("EXEC p")
	}
}

func TestDeploymentIsNoticedInTwoSecondsWithinTheBudget(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ buckets, nodes int }{{120, 1}, {120, 3}, {2, 9}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random, cache := rand.New(rand.NewPCG(1, uint64(c.nodes))), make([]Cache, c.nodes)
				var servers []*server
				var clients []*client
				for range c.buckets {
					s := newServer(proc("p", "RETURN"))
					servers = append(servers, s)
					for node := range c.nodes {
						r := &rig{s, t, &Library{Cache: &cache[node]}}
						defer r.lib.Close()
						r.joinFleet(c.nodes)
						k := r.app("db")
						k.Begin(r.lib, k.place, k.login)
						k.Request(k.analyzeBatch("EXEC p"), false)
						clients = append(clients, k)
						advanceTime(time.Duration(random.Int64N(int64(5 * ms))))
					}
				}
				work(3*time.Second, clients...)
				for _, k := range clients {
					k.expect("EXEC p", "")
				}
				count := func() (stamps, polls []int) {
					for _, s := range servers {
						stamps, polls = append(stamps, s.count("stamp")), append(polls, s.count("poll"))
					}
					return stamps, polls
				}
				const quiet = 15
				stamps, polls := count()
				for range quiet {
					work(time.Second, clients...)
					clients[0].rig.equal("wait", clients[0].expect("EXEC p", ""), "0s")
				}
				stampsAfter, pollsAfter := count()
				for i := range servers {
					checks, r := stampsAfter[i]-stamps[i], clients[0].rig
					r.between("checks", checks, 0, max(c.nodes, 3))
					r.between("checks and polls", checks+pollsAfter[i]-polls[i], quiet*c.nodes, min(quiet*DefaultBudget, (quiet+1)*c.nodes))
				}
				clients[0].rig.equal("reported delay", clients[0].rig.lib.Status().Delay, minInterval)
				for i := range shortOr(2, 6) {
					work(time.Duration(random.Int64N(int64(time.Second))), clients...)
					deploy(i%2 == 0, clients...)
				}
			})
		})
	}
}

// watchedClient returns a client of one of three nodes, once its catalog is polled.
func (r *rig) watchedClient() *client {
	r.joinFleet(3)
	k := r.app("db")
	k.expect("EXEC p", "")
	work(5*time.Second, k)
	return k
}

func TestPollsAndTheirChecksKeepToASmallBudget(t *testing.T) {
	for _, budget := range []float64{0, 0.5, 1} {
		simulate(t, func(r *rig) {
			r.joinFleet(3)
			r.lib.Budget = func() float64 { return budget }
			k := r.app("db")
			k.expect("DELETE t", "")
			work(5*time.Second, k)
			before := r.count("stamp") + r.count("poll")
			for range 60 {
				r.locked(func() { r.tables++ })
				work(time.Second, k)
			}
			r.between("queries", r.count("stamp")+r.count("poll")-before, int(55*budget), int(62*budget))
		})
	}
}

func TestScratchTablesNeitherLoadTheServerNorHideADeployment(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.watchedClient()
		churn := func(seconds int) {
			for range seconds {
				r.locked(func() { r.tables++ })
				work(time.Second, k)
			}
		}
		churn(60)
		before := r.count("stamp")
		churn(120)
		r.between("checks, one for each pause of 12 s", r.count("stamp")-before, 9, 11)
		for i := range 10 {
			churn(1)
			deploy(i%2 == 0, k)
		}
	}, proc("p", "RETURN"))
}

func TestSlowPollsKeepToTheirShare(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.watchedClient()
		r.set(faults{queryDuration: always(largeStamp)})
		work(targetDelay, k)
		before := r.count("poll")
		work(time.Minute, k)
		r.between("polls of one of three nodes", r.count("poll")-before, 15, 20)
		r.equal("reported delay", r.lib.Status().Delay, 3*time.Second)
	}, proc("p", "RETURN"))
}

func TestPollsCauseNoLogins(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.owner("reader"))
		k := r.watchedClient()
		r.locked(func() { r.noIdle = []string{"reader"} })
		work(2*time.Second, k)
		deploy(true, k) // noticed on a client's connection

		r.locked(func() { r.noIdle = []string{"reader", "app"} })
		work(2*time.Second, k)
		polls, stamps := r.count("poll"), r.count("stamp")
		r.locked(func() { r.logins = nil })
		work(time.Minute, k)
		r.equal("polls without an idle connection", r.count("poll")-polls, 0)
		r.locked(func() {
			r.between("logins, one for each routine check", len(r.logins), 1, r.queryCounts["stamp"]-stamps)
		})
		r.equal("problems", r.causes(), "")
	}, proc("p", "RETURN"))
}

func TestAdministratorsDatabasesDoNotDelayTheCheck(t *testing.T) {
	simulate(t, func(r *rig) {
		for _, name := range r.tenants("former", 10) {
			r.app(name).expect("DELETE t", "")
		}
		advanceTime(recentUse)
		k, tool := r.app("db"), r.app("master")
		k.expect("EXEC p", "")
		tool.expect("DELETE t", "")
		for i := range 6 {
			work(2300*ms, k, tool)
			r.create("db", proc("p", []string{opensKey, "RETURN"}[i%2]))
			work(minInterval+ms, k, tool)
			k.expect("EXEC p", []string{"open_key", ""}[i%2])
		}
	}, proc("p", "RETURN"))
}

// A request in a transaction cannot wait without a connection.
func TestChangeDuringAnIdlePeriodIsNotMissed(t *testing.T) {
	for idle := time.Duration(0); idle < 5*time.Second; idle += 130 * ms {
		simulate(t, func(r *rig) {
			k := r.app("db")
			k.expect("EXEC p", "")
			r.create("db", proc("p", opensKey))
			advanceTime(idle)
			work(watchedDelay-ms-idle, k)
			if !k.knows(true) {
				t.Errorf("the change is unnoticed after an idle time of %v", idle)
			}
		}, proc("p", "RETURN"))
	}
}

func TestPollOnTheEmulator(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		var last poll
		for _, c := range []struct {
			ddl              string
			modules, objects bool
		}{
			{"SELECT 1", true, true},
			{"INSERT t VALUES (1) CREATE TABLE #t (a int)", false, false},
			{"CREATE TABLE u (a int)", false, true},
			{"ALTER TABLE u ADD b AS dbo.locks()", false, true},
			{"ALTER TABLE u ADD CONSTRAINT d DEFAULT HOST_ID() FOR a", false, true},
			{"ALTER TABLE u ADD CONSTRAINT k CHECK (a > 0)", false, true},
			{"CREATE TRIGGER g ON t AFTER INSERT AS RETURN", true, true},
			{"ALTER VIEW plain AS SELECT a FROM t", true, true},
			{"EXEC sp_rename 'reader', 'other_reader'", true, true},
			{"DROP PROC writer", true, true},
			{"CREATE TRIGGER audit ON DATABASE FOR CREATE_TABLE AS RETURN", true, false},
		} {
			r.change(c.ddl)
			p, err := readPoll(func(q Query) ([]string, error) { return r.admin(Batch(q)) }, []string{"db", "other"})
			if err != nil || p.partial || (p.modules != last.modules) != c.modules || (p.objects != last.objects) != c.objects {
				t.Errorf("%s: %+v after %+v, %v", c.ddl, p, last, err)
			}
			last = p
		}
	})
}

// A node that was idle for a moment relies on its catalog for as long as a busy node would.
func TestHangingCheckAfterAShortIdlePeriodPinsNobody(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC p", "")
		advanceTime(5 * time.Second)
		r.set(faults{queryDuration: always(time.Minute)})
		k.expect("EXEC p", "", "CREATE INDEX i ON t (a)", "")
	}, proc("p", "RETURN"))
}
