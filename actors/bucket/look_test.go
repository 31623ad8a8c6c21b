package bucket

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
)

// An inspection lists the waiters with their wait times and reasons, and the leases with their ages.
func TestLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 2, MaxParallelLogins: 1}, QueueSettings{Timeout: time.Minute})
		defer r.end()
		why := func(want string) {
			t.Helper()
			if got := r.info().Why; !strings.Contains(got, want) {
				t.Errorf("it waits because %q, not %q", got, want)
			}
		}
		a, b, c, d := r.session(16), r.session(16), r.session(16), r.session(16)
		a.ask("ann", "p")
		b.ask("ann", "p")
		why("1 logins to the server are in progress")
		a.wait()
		b.wait()
		why("")
		<-time.After(time.Second)
		c.ask("bob", "p")
		<-time.After(time.Second)
		d.ask("ann", "p")
		<-time.After(time.Second)
		i := r.info()
		why("all 2 connections are in use")
		if len(i.Waiters) != 2 || i.Waiters[0].Session != c.ref.ID() || i.Waiters[0].User != "bob" || i.Waiters[0].Waited != 2*time.Second || i.Waiters[1].Left != 59*time.Second {
			t.Errorf("waiters: %+v", i.Waiters)
		}
		if len(i.Leases) != 2 || i.Leases[0].Session != a.ref.ID() || i.Leases[0].Held < 3*time.Second || i.Leases[1].Session != b.ref.ID() {
			t.Errorf("leases: %+v", i.Leases)
		}
		r.tell(Pause{})
		why("the bucket is paused")
		r.tell(Resume{})
		a.release(Unused)
		c.wait()
		b.release(Unused)
		d.wait()
		why("")
	})
}

// A request that waits for its tenant's or user's limit reports that limit, not a full pool.
func TestLookAtATenantWithItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 3}, QueueSettings{Timeout: time.Minute})
		defer r.end()
		session := func(tenant, user Tenant) *sess {
			s := r.session(16)
			s.tenant, s.user = tenant, user
			s.ask("ann", "p")
			return s
		}
		export, ann := Tenant{Name: "export", Most: 1}, Tenant{Name: "ann", Most: 2}
		first := session(export, Tenant{})
		first.wait()
		second := session(export, Tenant{})
		const (
			tenantFull = `"export" has reached its limit of 1 connections on this node`
			userFull   = `user "ann" has reached its limit of 2 connections on this node`
		)
		if i := r.info(); i.Why != tenantFull {
			t.Errorf("with two connections free it waits because %q", i.Why)
		}
		r.tell(Pause{})
		if i := r.info(); i.Why != "the bucket is paused" {
			t.Errorf("while the bucket is paused it waits because %q", i.Why)
		}
		r.tell(Resume{})
		shop := []*sess{session(Tenant{Name: "shop"}, ann), session(Tenant{Name: "shop"}, ann)}
		for _, s := range shop {
			s.wait()
		}
		third := session(Tenant{Name: "shop"}, ann)
		session(Tenant{Name: "web"}, Tenant{})
		i := r.info()
		why := map[actor.ID]string{}
		for _, w := range i.Waiters {
			why[w.Session] = w.Why
		}
		if i.Why != "all 3 connections are in use" || len(why) != 3 || why[second.ref.ID()] != tenantFull || why[third.ref.ID()] != userFull {
			t.Errorf("%q, %+v", i.Why, i.Waiters)
		}
		e := (*refusal.Error)(nil)
		if err := second.wait().Err; !errors.As(err, &e) || e.Cause != refusal.QueueTimeout || e.Detail != tenantFull {
			t.Errorf("answer: %v", err)
		}
	})
}

// With many leases, the oldest are listed, in order.
func TestLookAtManyLeases(t *testing.T) {
	s := newState(Settings{})
	for id := range uint64(1000) {
		s.conns.leases[actor.ID(id)] = &Lease{ID: id, session: actor.ID(id)}
	}
	all := s.conns.oldestLeases()
	if len(all) != maxLeaseInfos {
		t.Fatalf("%d leases", len(all))
	}
	for i, l := range all {
		if l.Session != actor.ID(i) {
			t.Fatalf("lease %d is session %d", i, l.Session)
		}
	}
}

// Every error that ends a wait includes the wait's duration.
func TestRefusalNamesTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: time.Minute})
		defer r.end()
		a, b := r.session(16), r.session(16)
		a.ask("ann", "p")
		a.wait()
		b.ask("bob", "p")
		<-time.After(3 * time.Second)
		fault := error(&backend.DialError{Stage: backend.StageTLS, Address: "db:1433", Err: errDial})
		r.srv.refuse.Store(&fault)
		a.release(Broken)
		e := (*refusal.Error)(nil)
		if err := b.wait().Err; !errors.As(err, &e) || e.Cause != refusal.BackendUnavailable || e.Waited.Round(time.Second) != time.Minute {
			t.Errorf("answer: %v", err)
		}
	})
}
