package backend

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// Three buckets with one host each dial every 5 ms, and run their periodic checks.
func TestLookupsDoNotDependOnDials(t *testing.T) {
	const length = 4 * time.Second
	for name, tc := range map[string]struct {
		lookupErr, dialErr error
		delay              time.Duration
		notPrimary         bool
	}{
		"healthy":             {delay: time.Millisecond},
		"slow name server":    {delay: time.Second},
		"server down":         {dialErr: errors.New("connection refused")},
		"not primary":         {notPrimary: true},
		"no such host":        {lookupErr: &net.DNSError{IsNotFound: true}},
		"failing name server": {lookupErr: errNameServer, dialErr: errors.New("connection refused")},
		"silent name server":  {delay: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			withMovedName(t, func(f *lookupFixture) {
				var lookups, connected atomic.Int32
				f.LookupHost = func(ctx context.Context, _ string) ([]string, error) {
					lookups.Add(1)
					testwait.Pause(ctx, tc.delay)
					return []string{oldIP}, errors.Join(ctx.Err(), tc.lookupErr)
				}
				f.dial = func(context.Context) error {
					connected.Add(1)
					return tc.dialErr
				}
				ctx, cancel := context.WithTimeout(f.t.Context(), length-1)
				defer cancel()
				var work sync.WaitGroup
				for range 3 {
					bucket := *f.Target
					bucket.Servers = NewServers(nil)
					work.Go(func() {
						for ; ctx.Err() == nil; testwait.Pause(ctx, 5*time.Millisecond) {
							if tc.notPrimary {
								bucket.Servers.recordDemotion("db.test", time.Now())
							}
							work.Go(func() { _, _ = bucket.connect(ctx, bucket.Address, nil) })
						}
					})
					work.Go(func() {
						for ; ctx.Err() == nil; testwait.Pause(ctx, time.Second) {
							bucket.CheckNames(ctx)
						}
					})
				}
				work.Wait()
				if n, most := lookups.Load(), int32(length/dnsConfirmInterval); n > most || n < most/2 {
					f.t.Errorf("%d lookups in %v, want %d to %d", n, length, most/2, most)
				}
				if resolves := tc.lookupErr == nil && tc.delay < length; resolves != (connected.Load() > 1000) {
					f.t.Errorf("%d dials got an address", connected.Load())
				}
			})
		})
	}
}

// openConnection returns the cohort of a connection that has logged in at an address of the fixture's host.
func (f *lookupFixture) openConnection(ip string) *cohort {
	return f.Servers.ipCohort("db.test", ip, time.Now())
}

func TestSharedAnswerCountsOnce(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		old := f.openConnection(oldIP)
		f.reaches(newIP)
		testwait.Pause(f.t.Context(), dnsLookupInterval)
		for range 10 * minIdenticalLookups {
			f.reaches(newIP)
		}
		if old.isRetired() {
			f.t.Error("two DNS responses have retired an address, which round-robin DNS may still return")
		}
	})
}

// The name moves just before the last dial of a burst.
func TestCheckMakesUpForASkippedLookup(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.ip = oldIP
		f.reaches(oldIP)
		old := f.openConnection(oldIP)
		testwait.Pause(f.t.Context(), time.Millisecond)
		f.ip = newIP
		moved := time.Now()
		f.reaches(oldIP)
		f.expireAnswer()
		f.CheckNames(f.t.Context())
		if took := time.Since(moved); !old.isRetired() || took > minIdenticalLookups*dnsConfirmInterval {
			f.t.Errorf("retired: %t, after %v", old.isRetired(), took)
		}
		if f.NamesDue(time.Now().Add(time.Hour)) {
			f.t.Error("lookups continue without dials or connections")
		}
	})
}

func TestDialAfterARoleErrorWaitsForANewAnswer(t *testing.T) {
	for name, ip := range map[string]string{"own login": newIP, "relayed login": ""} {
		t.Run(name, func(t *testing.T) {
			withMovedName(t, func(f *lookupFixture) {
				f.ip = oldIP
				f.reaches(oldIP)
				f.Servers.recordDemotion("db.test", time.Now())
				f.ip = newIP
				moved := time.Now()
				f.reaches(newIP)
				f.openConnection(ip)
				f.reaches(newIP) // the accepted login has ended the waiting
				if took := time.Since(moved); took != dnsConfirmInterval {
					f.t.Errorf("two dials took %v", took)
				}
			})
		})
	}
}

// CheckNames stops at the first failed lookup, so a failing name must not be due at every call.
func TestFailingNameLeavesTimeForOthers(t *testing.T) {
	withMovedName(t, func(f *lookupFixture) {
		f.openConnection(oldIP)
		f.failure = &net.DNSError{IsNotFound: true}
		f.reaches("")
		testwait.Pause(f.t.Context(), time.Millisecond)
		f.reaches("")
		if f.NamesDue(time.Now().Add(dnsLookupInterval / 2)) {
			f.t.Error("a reused error has made the name due early")
		}
	})
}
