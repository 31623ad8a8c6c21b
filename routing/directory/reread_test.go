package directory

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

const maxWait = 12 * time.Second

func newRereader() *Rereader {
	r := NewRereader()
	r.Update(nil, maxWait)
	return r
}

func never(*Mapping) bool { return false }

// slowSource simulates a slow directory query in virtual time.
type slowSource struct {
	*Rereader
	begun, ended atomic.Int64
}

func startSource(t *testing.T, takes time.Duration, result error) *slowSource {
	s := &slowSource{Rereader: newRereader()}
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	go s.Run(ctx, func() bool { return true }, func() error {
		s.begun.Add(1)
		defer s.ended.Add(1)
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		return result
	})
	return s
}

func measureWait(wait func() bool) time.Duration {
	began := time.Now()
	if wait != nil {
		wait()
	}
	return time.Since(began)
}

func TestFloodOfUnknownNames(t *testing.T) {
	for name, tt := range map[string]struct {
		takes    time.Duration
		result   error
		maxReads int64
		allFresh bool
	}{
		"fast":      {10 * time.Millisecond, nil, 61, true},
		"slow":      {2 * time.Second, nil, 9, true},
		"very slow": {3500 * time.Millisecond, nil, 10, true},
		"failing":   {time.Millisecond, errors.New("login failed"), 13, false},
		"hung":      {time.Hour, nil, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSource(t, tt.takes, tt.result)
				var logins sync.WaitGroup
				tick := time.Tick(60 * time.Millisecond)
				for i := range 1000 { // lasts one minute of virtual time
					logins.Go(func() {
						before := s.begun.Load()
						d := measureWait(s.Request(false, never))
						if d > maxWait || name == "hung" && i > 200 && d > 0 {
							t.Errorf("login %d waited for %s", i, d)
						}
						if tt.allFresh && s.ended.Load() <= before {
							t.Errorf("login %d got no read that began after it", i)
						}
					})
					<-tick
				}
				logins.Wait()
				if s.begun.Load() > tt.maxReads {
					t.Errorf("%d reads", s.begun.Load())
				}
			})
		})
	}
}

func TestLoginStopsWaitingOnceItsNameIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := testLogins(t, startSource(t, time.Hour, nil).Rereader, func(*configs.Config) {})
		for i, text := range []string{"other,b2\n", "new,b2\n"} { // as reloads would
			m, _ := parse(text)
			time.AfterFunc(time.Duration(i+1)*time.Second, func() { d.Rereader.Update(m, maxWait) })
		}
		if waited := measureWait(d.Reread(configs.Login{Database: "new"})); waited != 2*time.Second {
			t.Errorf("the login waited for %s", waited)
		}
	})
}

func TestLoginOutlastsACanceledRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, results := newRereader(), []error{ErrInterrupted, nil}
		go r.Run(t.Context(), func() bool { return true }, func() (err error) {
			err, results = results[0], results[1:]
			return err
		})
		if waited := measureWait(r.Request(false, never)); len(results) > 0 || waited != minPause {
			t.Errorf("the login waited for %s, and %d reads remain", waited, len(results))
		}
	})
}

func TestWaitingLoginsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRereader()
		first := r.Request(false, never)
		for range maxWaiting - 1 {
			r.Request(false, never)
		}
		if r.Request(false, never) != nil {
			t.Error("too many logins wait")
		}
		first()
		if r.Request(false, never) == nil {
			t.Error("a login that has stopped waiting still counts")
		}
	})
}

func testLogins(t *testing.T, r *Rereader, change func(*configs.Config)) Logins {
	c := fileConfig(t)
	c.DefaultBucket, c.Buckets[1].Databases = "b1", []string{"listed"}
	c.Routes, c.CombineRoutes = []configs.Route{{Database: "routed", Bucket: "b2"}}, new(true)
	change(c)
	m, err := parse("known,b2\nunassigned,\n")
	if err != nil {
		t.Fatal(err)
	}
	return Logins{rules.NewRouter(c), m, r, new(Unlisted)}
}

func TestWhichLoginsReread(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*configs.Config)
		want   string
	}{
		"default_bucket": {func(*configs.Config) {}, " unassigned new"},
		"refusal":        {func(c *configs.Config) { c.DefaultBucket = "" }, " unassigned new master"},
		"no refresh":     {func(c *configs.Config) { c.Directory.RefreshInterval = 0 }, ""},
		"by user":        {func(c *configs.Config) { c.Directory.Key = configs.DirectoryByUser }, " unassigned new listed"},
	} {
		d, got := testLogins(t, newRereader(), tt.change), ""
		d.Accepted(configs.Login{Database: "MASTER", User: "MASTER"})
		for _, name := range []string{"known", "unassigned", "new", "listed", "routed", "master", ""} {
			if d.Reread(configs.Login{Database: name, User: name}) != nil {
				got += " " + name
			}
		}
		if got != tt.want {
			t.Errorf("%s: %q wait, want %q", name, got, tt.want)
		}
	}
}

func TestEachNewUnlistedNameGetsItsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSource(t, 10*time.Millisecond, nil)
		d := testLogins(t, s.Rereader, func(*configs.Config) {})
		for i := range int64(20) {
			l := configs.Login{Database: fmt.Sprint("db", i)}
			if wait := d.Reread(l); wait == nil || !wait() || s.ended.Load() != i+1 {
				t.Fatalf("login %d was not routed after its own read", i)
			}
			d.Accepted(l)
		}
	})
}

func TestFallbackIsNeverUsedDuringASlowRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSource(t, time.Hour, nil)
		for range 2 { // in the second round, the read has already lasted longer than maxWait
			var logins sync.WaitGroup
			for range 2 * maxWaiting {
				logins.Go(func() {
					began := time.Now()
					if wait := s.Request(true, never); wait == nil || wait() || time.Since(began) != maxWait {
						t.Error("the login was not refused after its whole wait")
					}
				})
			}
			logins.Wait()
			<-time.After(time.Second)
		}
	})
}

func TestOnlyAKnownNameUsesItsFallbackAfterAFailedRead(t *testing.T) {
	failure := errors.New("login failed")
	for name, tt := range map[string]struct {
		change func(*configs.Config)
		want   string
	}{
		"default_bucket": {func(*configs.Config) {}, " known listed used stored tempdb"},
		"no refresh":     {func(c *configs.Config) { c.Directory.RefreshInterval = 0 }, " known listed used stored tempdb"},
		"one bucket":     {func(c *configs.Config) { c.Buckets = c.Buckets[:1] }, " known listed used stored tempdb new"},
	} {
		for _, takes := range []time.Duration{time.Millisecond, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				d, got := testLogins(t, startSource(t, takes, failure).Rereader, tt.change), ""
				earlier := new(Unlisted)
				earlier.Add(d.Router.Config().Directory.Key, "STORED")
				d.Unlisted.Merge(earlier.Merge(nil))
				d.Accepted(configs.Login{Database: "used"})
				d.Rereader.RecordRead(failure)
				for _, name := range []string{"known", "listed", "used", "stored", "tempdb", "new"} {
					wait := d.Reread(configs.Login{Database: name})
					if wait == nil || wait() {
						got += " " + name
					}
				}
				if got != tt.want {
					t.Errorf("%s, reads of %v: %q are routed, want %q", name, takes, got, tt.want)
				}
			})
		}
	}
}

func TestLoginOutlastsABriefFaultOfTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, checks := newRereader(), 0
		r.RecordRead(errors.New("unknown bucket"))
		repairedByThirdCheck := func() bool {
			checks++
			return checks == 3
		}
		go r.Run(t.Context(), repairedByThirdCheck, func() error {
			r.RecordRead(nil)
			return nil
		})
		began := time.Now()
		if !r.Request(true, never)() || time.Since(began) != 2*minPause {
			t.Errorf("the login was not routed after the third check, but waited %v", time.Since(began))
		}
	})
}

func TestUnlistedNamesAreMerged(t *testing.T) {
	var a, b Unlisted
	a.Add(configs.DirectoryByUser, "ann")
	b.Add(configs.DirectoryByUser, "bob")
	both := b.Merge(a.Merge([]byte("damaged")))
	if a.Merge(both) != nil || b.Merge(both) != nil {
		t.Error("a complete set is written again")
	}
	added, stored := a.Has(configs.DirectoryByUser, "BOB")
	_, asDatabase := a.Has(configs.DirectoryByDatabase, "bob")
	if added || !stored || asDatabase {
		t.Errorf("the other node's user: added %v, stored %v, stored as a database %v", added, stored, asDatabase)
	}
	full := []byte(unlistedHeader)
	for i := range uint64(maxUnlisted) {
		full = binary.BigEndian.AppendUint64(full, i)
	}
	size := len(a.Merge(full))
	_, stored = a.Has(configs.DirectoryByUser, "ann")
	if size != MaxUnlistedSize || !stored {
		t.Errorf("a full set has %d bytes, and has the node's own name: %v", size, stored)
	}
}

func TestSuccessfulReloadEndsThePauseAfterAHungRead(t *testing.T) {
	for _, result := range []error{errors.New("timeout"), ErrInterrupted} {
		synctest.Test(t, func(t *testing.T) {
			r, results := newRereader(), make(chan error)
			go r.Run(t.Context(), func() bool { return true }, func() error { return <-results })
			r.Request(true, never)()
			results <- result
			close(results)
			synctest.Wait()
			if waits := r.Request(false, never) != nil; waits != errors.Is(result, ErrInterrupted) {
				t.Errorf("%v: a login waits: %v", result, waits)
			}
			synctest.Wait()
			r.RecordRead(nil)
			if wait := r.Request(true, never); wait == nil || !wait() {
				t.Errorf("%v: after the reload, a login got no read", result)
			}
		})
	}
}

func TestStoppedRereaderAllowsNoFallback(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r := newRereader()
	r.Run(ctx, nil, nil)
	if r.Request(true, never)() {
		t.Error("the login may be routed without a read")
	}
}

func TestOnlyAChangedFileIsOutdated(t *testing.T) {
	c := fileConfig(t)
	s := advance(t, nil, c, tenants(1, "b1"))
	for _, text := range []string{"invalid", tenants(2, "b1")} {
		if s.Outdated(t.Context(), c.Directory) {
			t.Errorf("outdated before %q is written", text)
		}
		write(t, c.Directory.File, text)
		if !s.Outdated(t.Context(), c.Directory) {
			t.Errorf("not outdated by %q", text)
		}
		s = advance(t, s, c, text)
	}
}

func TestExpediteShortensOnePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes = 2 * time.Second
		s := startSource(t, takes, nil)
		usual := pauseAfter(takes, maxWait)
		for _, pause := range []time.Duration{0, usual, minPause, usual} {
			wait := s.Request(false, never)
			if pause == minPause {
				s.Expedite()
			}
			if got := measureWait(wait); got != pause+takes {
				t.Errorf("waited for %v, want %v", got, pause+takes)
			}
		}
	})
}
