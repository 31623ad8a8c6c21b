package dnscache

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// numbered returns a lookup whose nth call answers "n" after the nth delay, or after the last one.
func numbered(delays ...time.Duration) LookupFunc {
	var calls atomic.Int32
	return func(ctx context.Context, _ string) ([]string, error) {
		n := int(calls.Add(1))
		testwait.Pause(ctx, delays[min(n, len(delays))-1])
		return []string{strconv.Itoa(n)}, ctx.Err()
	}
}

func expectNext(t *testing.T, c *Cache, lookup LookupFunc, want string, after time.Duration) {
	t.Helper()
	began := time.Now()
	a, err := c.Get(t.Context(), "db", 0, lookup)
	if err != nil || a.Err != nil || a.IPs[0] != want || time.Since(began) != after {
		t.Errorf("got %+v, %v after %v; want answer %s after %v", a, err, time.Since(began), want, after)
	}
}

func TestConcurrentCallersShareALookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lookup := new(Cache), numbered(time.Millisecond)
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() { expectNext(t, c, lookup, "1", time.Millisecond) })
		}
		callers.Wait()
		expectNext(t, c, lookup, "2", Interval)
	})
}

func TestAnswersAndErrorsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(Cache)
		for _, failure := range []error{nil, errors.New("no such host")} {
			get := func(host string) *Answer {
				a, _ := c.Get(t.Context(), host, Interval, func(context.Context, string) ([]string, error) { return nil, failure })
				return a
			}
			a := get("db")
			testwait.Pause(t.Context(), Interval-1)
			if get("DB") != a || !errors.Is(a.Err, failure) || get("other") == a {
				t.Errorf("%+v is not reused for its name alone", a)
			}
			testwait.Pause(t.Context(), 1)
			if get("db") == a {
				t.Errorf("%+v has not expired", a)
			}
			testwait.Pause(t.Context(), Interval)
		}
	})
}

// A caller that has waited for its turn must not wait longer than it would for a lookup of its own.
func TestFirstAnswerServesAllCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lookup := new(Cache), numbered(5*time.Second)
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() { expectNext(t, c, lookup, "1", 5*time.Second) })
		}
		callers.Wait()
	})
}

func TestPanicFailsOnlyItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(Cache)
		_, err := c.Get(t.Context(), "db", 0, func(context.Context, string) ([]string, error) { panic("bug") })
		if panics.In(err) == nil {
			t.Errorf("got %v", err)
		}
		expectNext(t, c, numbered(0), "1", Interval)
	})
}

func TestLostQueryCostsOneInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lookup := new(Cache), numbered(5*time.Second, 0)
		var first sync.WaitGroup
		first.Go(func() { expectNext(t, c, lookup, "2", Interval) })
		synctest.Wait()
		expectNext(t, c, lookup, "2", Interval)
		first.Wait()
		testwait.Pause(t.Context(), 5*time.Second)
		if a, _ := c.Get(t.Context(), "db", time.Hour, lookup); a.IPs[0] != "2" {
			t.Errorf("the late answer %v has replaced a newer one", a.IPs)
		}
	})
}

func TestCanceledCallerFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lookup := new(Cache), numbered(time.Hour, 0)
		ctx, cancel := context.WithTimeout(t.Context(), Interval/2)
		defer cancel()
		for range 2 { // the first runs the lookup, and the second waits for it
			go func() {
				if a, err := c.Get(ctx, "db", 0, lookup); a != nil || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %+v, %v", a, err)
				}
			}()
			synctest.Wait()
		}
		expectNext(t, c, lookup, "2", Interval)
	})
}

func TestNilCacheSharesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lookup := numbered(0)
		expectNext(t, nil, lookup, "1", 0)
		expectNext(t, nil, lookup, "2", 0)
	})
}

func TestNamesAreLimited(t *testing.T) {
	c := new(Cache)
	for i := range 2 * maxNames {
		c.name(strconv.Itoa(i))
	}
	if c.names.Len() != maxNames {
		t.Errorf("the cache has %d names", c.names.Len())
	}
}
