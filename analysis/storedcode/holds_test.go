package storedcode

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/coderisk"
)

var locked = faults{fails: func(query) error { return serverError(errorLockTimeout) }}

// followCalls calls Follow for up to the given time, as an idle session does, and reports whether all the
// called code was read. It runs session queries on the given connection, unless that is nil.
func (k *client) followCalls(limit time.Duration, own Conn) bool {
	woken, end := time.NewTimer(0), time.Now().Add(limit)
	for {
		k.calls = slices.DeleteFunc(k.calls, func(c Call) bool {
			m, hidden := k.Summary(c)
			return m != nil && !hidden
		})
		if len(k.calls) == 0 {
			k.Unfollow()
			return true
		}
		woken.Reset(250 * ms)
		k.Follow(k.calls, func() { woken.Reset(0) })
		if !time.Now().Before(end) {
			return false
		}
		<-woken.C
		if own == nil {
			continue
		}
		if offered := k.TakeSessionQuery(); offered != nil {
			offered.Return(own.Query(context.Background(), offered.Query))
		}
	}
}

func TestHoldsLastUntilTheCodeIsRead(t *testing.T) {
	for _, size := range []int{1, 2, 7} {
		simulate(t, func(r *rig) {
			r.lib.Pool = func() (int, int) { return size, 0 }
			r.set(locked)
			var all sync.WaitGroup
			for range size {
				k := r.app("db")
				k.run("EXEC p")
				all.Go(func() { r.equal("read", k.followCalls(time.Minute+2*maxRetryDelay, nil), true) })
			}
			advanceTime(time.Minute)
			r.equal("holds", r.lib.Status().Holds, size)
			r.between("queries", r.count(""), 1, 2*25) // a check that hits a lock sends a second query
			r.set(faults{})
			all.Wait()
			r.equal("holds afterwards", r.lib.Status().Holds, 0)
		}, proc("p", opensKey))
	}
}

func TestEveryEndOfAHoldReleasesIt(t *testing.T) {
	for name, end := range map[string]func(*client){
		"close":    (*client).Close,
		"reset":    func(k *client) { k.Reset(false) },
		"unfollow": (*client).Unfollow,
	} {
		simulate(t, func(r *rig) {
			r.set(locked)
			k := r.app("db")
			k.run("EXEC p")
			k.followCalls(0, nil)
			r.equal(name+": holds before", r.lib.Status().Holds, 1)
			end(k)
			end(k)
			r.equal(name+": holds and holders", []int{r.lib.Status().Holds, len(r.lib.holders.all)}, "[0 0]")
		})
	}
}

// starvedLogin is a login that gets no connection. If err is nil, Connect waits in the
// queue.
type starvedLogin struct {
	Login
	err error
}

func (s starvedLogin) Connect(ctx context.Context, _ string) (Conn, error) {
	if s.err != nil {
		return nil, s.err
	}
	Starved(ctx)
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLookupBorrowsAHoldersConnection(t *testing.T) {
	for name, c := range map[string]struct {
		pool              int
		err               error
		bucket, neighbors bool
	}{
		"pool of one":                   {pool: 1},
		"others keep the rest":          {pool: 8},
		"the password has changed":      {pool: 8, err: ErrLoginGone},
		"the bucket's login waits":      {pool: 1, bucket: true},
		"other databases' lookups wait": {pool: 2, neighbors: true},
	} {
		simulate(t, func(r *rig) {
			r.lib.Pool = func() (int, int) { return c.pool, c.pool }
			if c.bucket {
				r.lib.SetLogin(starvedLogin{Login: r.owner("sluice")})
			}
			if c.neighbors {
				for _, database := range r.tenants("t", 20) {
					o := r.app(database)
					o.Begin(r.lib, o.place, starvedLogin{Login: r.owner("other")})
					o.Request(o.analyzeBatch("EXEC p"), false)
				}
			}
			k := r.app("db")
			own, _ := k.login.Connect(context.Background(), "")
			defer own.Release()
			k.login = starvedLogin{k.login, c.err}
			k.run("EXEC p")
			r.equal(name+": read", k.followCalls(queryTimeout/2, own), true)
			r.equal(name+": pins", k.analyzeBatch("EXEC p").Reasons(), "[open_key]")
		}, proc("p", opensKey))
	}
}

// A pinned client whose login cannot read the code keeps its pin, and the code is not marked as hidden
// for the bucket.
func TestHolderWithoutPermissionWaitsForTheBucketsLogin(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.Pool = func() (int, int) { return 1, 1 }
		r.lib.SetLogin(starvedLogin{Login: r.owner("sluice")})
		login := r.owner("app")
		login.noViewDefinition = []string{"db"}
		k := r.client(login, "db")
		own, _ := login.Connect(context.Background(), "")
		defer own.Release()
		k.login = starvedLogin{Login: login}
		k.run("EXEC p")
		r.equal("read, holds and problems", []any{k.followCalls(time.Minute, own), r.lib.Status().Holds, r.causes()}, "[false 1 db:connection]")
		r.between("queries", r.count(""), 1, 30)
		r.lib.SetLogin(r.owner("sluice"))
		r.equal("read with a connection", k.followCalls(3*queryTimeout, own), true)
	}, proc("p", opensKey))
}

func TestHoldsShowOnTheLease(t *testing.T) {
	simulate(t, func(r *rig) {
		var mark coderisk.LeaseRisk
		unread := func() []int {
			var load coderisk.Load
			load.AddLease(&mark, false)
			return []int{load.Holds, r.lib.Status().Holds}
		}
		k := r.app("db")
		k.Begin(r.lib, k.place, k.login)
		k.Expect(k.analyzeBatch("EXEC p").Unread())
		k.Show(&mark)
		r.equal("before the lookup", unread(), "[1 1]")
		r.app("db").expect("EXEC p", "")
		r.equal("clients that still run known code do not count", unread(), "[0 0]")
		k.Unfollow()
		r.equal("holders", len(r.lib.holders.all), 0)
	})
}

func TestRiskOfATransaction(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.app("db")
		k.expect("EXEC p", "")
		level := func(queries bool) coderisk.Level {
			k.prepare("EXEC p")
			return k.Risk(k.analyzeBatch("SELECT 1"), true, queries).Level
		}
		r.equal("a client that can run lookups", level(true), coderisk.None)
		r.equal("one that cannot", level(false), coderisk.Unprepared)
		<-k.Preload()
		r.equal("after the preload", level(false), coderisk.None)
		r.lib.Reread("db")
		r.equal("after the code was dropped", level(false), coderisk.Unprepared)
		r.equal("with unread code", k.Risk(k.analyzeBatch("EXEC q"), false, true).Level, coderisk.Unread)
	})
}
