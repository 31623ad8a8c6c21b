package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

func TestRetriesAddLittleToAnOutage(t *testing.T) {
	start := time.Unix(1e9, 0)
	var b breaker
	for outage := time.Duration(0); outage < 5*time.Minute; b.open = false {
		pause := b.fail(errUnreachable, 1, start.Add(outage))[0].(doRetry).after
		if pause < minRetryDelay || pause > min(max(outage/50, 20*time.Millisecond), time.Second) {
			t.Fatalf("a pause of %v after %v", pause, outage)
		}
		outage += pause
	}
}

// After a restart, a server accepts logins before it has recovered its databases.
func TestSessionsWaitForADatabaseAfterAnOutage(t *testing.T) {
	now := time.Unix(1e9, 0)
	cannotOpen := &backend.LoginError{Errors: []*tds.ServerError{{Number: 4060}, {Number: 18456}}}
	s := newReachability()
	s.hasResponded = true
	waits := func(trusted bool, after time.Duration) bool {
		return s.shouldRetry(&Request{Trusted: trusted, deadline: now.Add(time.Hour)}, cannotOpen, now.Add(after))
	}
	if waits(true, 0) {
		t.Error("a request waits although the server was never unreachable")
	}
	s.addPendingLogin(destination{})
	s.recordLoginResult(&dial{}, &backend.DialError{Stage: backend.StageConnect}, now)
	if !waits(true, time.Second) || waits(false, time.Second) || waits(true, recoveryTime) {
		t.Errorf("a session waits: %v, a login: %v, a session much later: %v", waits(true, time.Second), waits(false, time.Second), waits(true, recoveryTime))
	}
}

// The old primary may stop responding while the database's probe login is connected to it.
func TestStalledProbeDoesNotBlockTheNewPrimary(t *testing.T) {
	now, key := time.Unix(1e9, 0), &backend.Key{Database: "sales"}
	resolving := &backend.LoginError{Errors: []*tds.ServerError{{Number: 983}}}
	s := newReachability()
	s.hasResponded = true
	begin := func() *dial {
		s.addPendingLogin(destinationOf(key))
		return &dial{to: destinationOf(key)}
	}
	s.recordLoginResult(begin(), resolving, now)
	if !s.shouldRetry(&Request{deadline: now.Add(time.Hour)}, resolving, now) {
		t.Error("a login does not wait for the failover to end")
	}
	s.unavailable[destinationOf(key)].open = false
	dials := []*dial{begin()}
	if s.mayDial(key, 8) {
		t.Error("a second login may begin at once")
	}
	s.markSlowLogins(dials)
	if !s.mayDial(key, 8) {
		t.Error("the stalled login blocks the next")
	}
	s.markSlowLogins(append(dials, begin()))
	if s.mayDial(key, 8) {
		t.Error("a third login may begin")
	}
}

// A standby that a reload has just added gets one login at a time. Other logins wait.
func TestWithheldLoginWaitsForANewServer(t *testing.T) {
	now, target := time.Unix(1e9, 0), &backend.Target{Address: "127.0.0.1:1", Servers: backend.NewServers(func(backend.Event) {})}
	_, full := new(backend.Census).Admit(target.Address, now)
	search := target.Search(&tds.Login7{})
	search.Failed(search.Next(), &backend.DialError{Stage: backend.StageConnect, Address: target.Address, Err: full})
	s := newReachability()
	s.addPendingLogin(destination{})
	if retry := s.recordLoginResult(&dial{}, search.Err(), now); len(retry) != 1 {
		t.Errorf("effects %v, want a delayed retry", retry)
	}
	if !s.shouldRetry(&Request{deadline: now.Add(time.Hour)}, search.Err(), now) {
		t.Error("the client is refused")
	}
}
