package storedcode

import (
	"context"
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

var locked = faults{fails: func(query) error { return serverError(errorLockTimeout) }}

// watch starts to watch the unread code, and returns the channel of the wake-up.
func (k *client) watch() <-chan bool {
	woken := make(chan bool, 1)
	k.Watch(func(f func()) { go f() }, func(giveWay bool) { woken <- giveWay })
	return woken
}

// learn returns the names of the code that has been read meanwhile, and whether it is harmless.
func (k *client) learn() (learned []string) {
	k.Resolve(0, func(ref statement.Reference, m *statement.Module) {
		learned = append(learned, fmt.Sprint(ref.Name, ":", m.Harmless()))
	})
	return learned
}

func TestHoldsTakeHalfOfThePoolAndEndByThemselves(t *testing.T) {
	for _, size := range []int{1, 2, 7} {
		simulate(t, func(r *rig) {
			r.lib.Pool = func() (int, int) { return size, 0 }
			r.set(locked)
			woken := map[*client]<-chan bool{}
			for range size {
				k := r.app("db")
				if k.run("EXEC p"); k.Unread.Hold() {
					r.equal("holds again", k.Unread.Hold(), true)
					woken[k] = k.watch()
				}
			}
			pass(time.Minute)
			r.equal("holds", []int{len(woken), r.lib.Status().Holds}, []int{size / 2, size / 2})
			r.between("queries", r.count(""), 1, 25)
			r.set(faults{})
			for k, giveWay := range woken {
				r.equal("gives way", <-giveWay, false)
				k.Unread.Woken()
				r.equal("learned, pending and held", []any{k.learn(), k.Unread.Pending(), k.Unread.Held()}, "[[p:false] false false]")
			}
			r.equal("holds afterwards", r.lib.Status().Holds, 0)
		}, proc("p", opensKey))
	}
}

func TestEveryEndOfAHoldReleasesIt(t *testing.T) {
	ignore := func(statement.Reference) {}
	for name, end := range map[string]func(*client){
		"close":   (*client).Close,
		"reset":   func(k *client) { k.Reset(false) },
		"pin":     func(k *client) { k.Unread.EndHold() },
		"give up": func(k *client) { k.Unread.GiveUp(func(statement.Reference, *statement.Module) {}) },
		"drop":    func(k *client) { k.Unread.Drop(ignore) },
	} {
		simulate(t, func(r *rig) { // which fails if the watcher stays
			r.set(locked)
			k := r.app("db")
			k.run("EXEC p")
			k.Unread.Hold()
			woken := k.watch()
			end(k)
			end(k)
			pass(time.Minute)
			r.equal(name+": holds and wake-ups", []int{r.lib.Status().Holds, len(woken)}, "[0 0]")
		})
	}
}

// starved is a login that waits for a connection until the pool has room.
type starved struct {
	Login
	room chan struct{}
}

func (s starved) Connect(ctx context.Context, database string) (Conn, error) {
	select {
	case <-s.room:
		return s.Login.Connect(ctx, database)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// If the code cannot be read for lack of a connection, holds give way, one at a time.
func TestHoldGivesWay(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.Pool = func() (int, int) { return 4, 4 }
		login := starved{r.owner("app"), make(chan struct{})}
		clients := []*client{r.app("db"), r.app("db")}
		var woken []<-chan bool
		for _, k := range clients {
			k.login = login
			k.run("EXEC p")
			k.Unread.Hold()
			woken = append(woken, k.watch())
		}
		pass(watchInterval)
		r.equal("wake-ups", len(woken[0])+len(woken[1]), 1)
		close(login.room)
		r.equal("only one gives way", <-woken[0] != <-woken[1], true)
	}, proc("p", "RETURN"))
}

// A paused bucket grants no connection although it is not full. That ends only the holds that wait for one.
func TestHoldGivesWayWhenItsLookupGetsNoConnection(t *testing.T) {
	simulate(t, func(r *rig) {
		r.create("other", proc("p", "RETURN"))
		r.set(locked)
		k, neighbor := r.app("db"), r.app("other")
		k.login = starved{r.owner("app"), nil}
		var woken []<-chan bool
		for _, k := range []*client{k, neighbor} {
			k.run("EXEC p")
			k.Unread.Hold()
			woken = append(woken, k.watch())
		}
		pass(queryTimeout)
		if len(woken[0]) == 0 {
			r.t.Fatal("the hold outlasts its lookup's wait for a connection")
		}
		r.equal("gives way", <-woken[0], true)
		pass(time.Minute)
		r.equal("wake-ups of a hold for a locked catalog", len(woken[1]), 0)
		neighbor.Close()
	}, proc("p", "RETURN"))
}

// A client that has given up its connection owes the answer, and is told if state was lost.
func TestOwedCode(t *testing.T) {
	const opensAndCloses = opensKey + " SELECT 1 / a FROM t CLOSE SYMMETRIC KEY k"
	for _, c := range []struct {
		body   string
		failed bool
		lost   string
	}{{"RETURN", true, ""}, {opensKey, false, "p"}, {opensAndCloses, false, ""}, {opensAndCloses, true, "p"}} {
		simulate(t, func(r *rig) {
			r.set(locked)
			k, unpinned := r.app("db"), 0
			k.Ran(k.prepare("EXEC p"), c.failed)
			k.Unread.GiveUp(func(statement.Reference, *statement.Module) { unpinned++ })
			r.equal("unpinned, pending, owed and read", []any{unpinned, k.Unread.Pending(), k.Unread.Owed(), k.Unread.Await(time.Minute, nil)}, "[1 false true false]")
			r.set(faults{})
			r.equal("read, learned and owed", []any{k.Unread.Await(time.Minute, nil), k.learn(), k.Unread.Owed()}, "[true [] false]")
			r.equal(fmt.Sprint(c, ": lost"), k.Unread.Lost(), c.lost)
			k.Unread.ForgetGivenUp()
			r.equal("lost after a reset", k.Unread.Lost(), "")
		}, proc("p", c.body))
	}
}

// A procedure that is missing now may have existed when it ran, if the client has changed code.
func TestUnreadCodeThatTheClientHasDropped(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(locked)
		k := r.app("db")
		k.run("EXEC p")
		k.run("DROP PROCEDURE p")
		k.Concluded(false)
		r.set(faults{})
		<-k.watch()
		r.equal("learned", k.learn(), "[p:false]")
	})
}

func TestUnreadCodeIsBounded(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(locked)
		k := r.app("db")
		for i := range maxUnread + 1 {
			r.equal("pins", k.Ran(k.prepare(fmt.Sprint("EXEC p", i)), false) != "", i == maxUnread)
		}
	})
}

// An observer makes one attempt, and drops what has stayed unread.
func TestAttempt(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.owner("sluice"))
		r.create("other")
		r.set(faults{fails: func(q query) error { return map[string]error{"other": serverError(errorLockTimeout)}[q.database] }})
		k := r.observer("db")
		k.Begin(r.lib, k.place, nil)
		k.Ran(k.judge("EXEC p EXEC other..q"), false)
		var dropped []string
		k.Attempt(func(f func()) { f() }, func(drop func(func(statement.Reference))) {
			r.equal("learned", k.learn(), "[p:false]")
			drop(func(ref statement.Reference) { dropped = append(dropped, ref.Name) })
		})
		r.equal("dropped and pending", []any{dropped, k.Unread.Pending()}, "[[q] false]")
	}, proc("p", opensKey))
}
