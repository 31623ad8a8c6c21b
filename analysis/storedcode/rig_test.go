package storedcode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/testing/testleak"
)

func TestMain(m *testing.M) { testleak.Main(m) }

// rig is a library that reads from a fake server.
type rig struct {
	*server
	t   testing.TB
	lib *Library
}

// simulate runs a test in virtual time, with objects in the database "db".
func simulate(t *testing.T, f func(r *rig), objects ...object) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{newServer(objects...), t, new(Library)}
		defer r.close()
		f(r)
	})
}

func (r *rig) close() {
	r.lib.Close()
	r.locked(func() {
		if r.open != 0 {
			r.t.Errorf("%d connections are open after Close", r.open)
		}
	})
}

// shortOr returns short under -short or the race detector, and otherwise full.
func shortOr(short, full int) int {
	if testing.Short() || raceEnabled {
		return short
	}
	return full
}

// advanceTime advances virtual time, and then waits until all goroutines are blocked.
func advanceTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// work lets time pass while clients keep using their databases.
func work(d time.Duration, clients ...*client) {
	const step = minInterval / 3
	for ; d > 0; d -= step {
		for _, k := range clients {
			k.Begin(k.rig.lib, k.place, k.login)
		}
		advanceTime(min(d, step))
	}
}

// equal fails the test unless got and want print alike.
func (r *rig) equal(what string, got, want any) {
	r.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func (r *rig) between(what string, got, least, most int) {
	r.t.Helper()
	if got < least || got > most {
		r.t.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}

// causes returns the database and cause of each current problem.
func (r *rig) causes() string {
	synctest.Wait()
	var all []string
	for _, p := range r.lib.Problems() {
		all = append(all, p.Database+":"+p.Cause())
	}
	return strings.Join(all, " ")
}

// client uses a Client as a session does.
type client struct {
	Client
	rig   *rig
	place Place
	login Login
	calls []Call
}

func (r *rig) client(a *account, database string) *client {
	return &client{rig: r, place: Place{a.name, cmp.Or(a.home, database), database}, login: a}
}

// app returns a client whose login can read everything.
func (r *rig) app(database string) *client { return r.client(r.owner("app"), database) }

func (r *rig) observer(database string) *client {
	return &client{rig: r, place: Place{Database: database}}
}

func (k *client) analyzeBatch(text string) *statement.Verdict {
	v := statement.Judge{Code: &k.Client}.Batch(utf16Of(text), true, statement.Settings{})
	return &v
}

// prepare returns the verdict on a batch after the request has waited for its lookups.
func (k *client) prepare(text string) *statement.Verdict {
	k.Begin(k.rig.lib, k.place, k.login)
	v, event, deadline := k.analyzeBatch(text), k.Event(), time.Now().Add(MaxWait)
	for range 2 {
		lookup := k.Request(v, false)
		if lookup == nil {
			break
		}
		lookup.Wait(deadline, nil)
		k.Begin(k.rig.lib, k.place, k.login)
		k.Rewind(event)
		v = k.analyzeBatch(text)
	}
	return v
}

// run prepares and runs a request.
func (k *client) run(text string) { k.calls = append(k.calls, k.Ran(k.prepare(text))...) }

// pins returns why a batch pins, or "unread" if some of its code could not be read.
func (k *client) pins(text string) string {
	v := k.prepare(text)
	if len(v.Unread()) > 0 {
		return "unread"
	}
	return strings.Trim(fmt.Sprint(v.Reasons()), "[]")
}

// expect takes pairs of a batch and its expected pins, checks them, and returns how long
// the requests waited.
func (k *client) expect(pairs ...string) time.Duration {
	k.rig.t.Helper()
	begun := time.Now()
	for pair := range slices.Chunk(pairs, 2) {
		if got := k.pins(pair[0]); got != pair[1] {
			k.rig.t.Errorf("%s in %s: %.200s: pins %q, want %q", k.place.User, k.place.Database, pair[0], got, pair[1])
		}
	}
	return time.Since(begun)
}
