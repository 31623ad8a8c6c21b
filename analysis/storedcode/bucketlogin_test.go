package storedcode

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"
)

// refuseBucket makes the server refuse the bucket's login with err. If databases are given, it refuses only those.
func (r *rig) refuseBucket(err error, databases ...string) {
	r.set(faults{reject: func(a *account, database string) error {
		if a.name == "sluice" && (len(databases) == 0 || slices.Contains(databases, database)) {
			return err
		}
		return nil
	}})
}

// takeBucketLogins returns the number of the bucket's logins since the last call.
func (r *rig) takeBucketLogins() (n int) {
	r.locked(func() {
		for _, l := range r.logins {
			if strings.HasPrefix(l, "sluice/") {
				n++
			}
		}
		r.logins = nil
	})
	return n
}

// canInspect reports whether the bucket's login gets a connection to its default database.
func (r *rig) canInspect() bool {
	conn, err := r.lib.ConnectAsBucket(context.Background())
	if err == nil {
		conn.Release()
	}
	return err == nil
}

// inspectFor asks for a connection every second, as inspection does, while the clients use their databases.
func (r *rig) inspectFor(d time.Duration, clients ...*client) {
	for range d / time.Second {
		r.canInspect()
		work(time.Second, clients...)
	}
}

func TestRefusedDefaultDatabaseIsTemporary(t *testing.T) {
	for _, lasts := range []time.Duration{time.Second, 30 * time.Second, 100 * time.Second} {
		simulate(t, func(r *rig) {
			r.lib.SetLogin(r.owner("sluice"))
			r.equal("connects at first", r.canInspect(), true)
			r.refuseBucket(ErrDatabase, "")
			r.inspectFor(lasts)
			r.equal("connects while refused", r.canInspect(), false)
			r.set(faults{})
			advanceTime(2 * time.Second)
			r.equal("connects after "+lasts.String(), r.canInspect(), true)
		})
	}
}

// Inspection and the catalog reader share the login. The reader tries the default database and its own.
func TestEndlessRefusalsAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		err       error
		firstHour int
	}{
		"database":      {ErrDatabase, 2 * 330},
		"logon trigger": {ErrLoginFailed, 2 * 330},
		"password":      {ErrCredentials, 7},
	} {
		simulate(t, func(r *rig) {
			r.lib.SetLogin(r.owner("sluice"))
			k := r.client(r.executeOnly("app"), "db")
			k.expect("EXEC p", "")
			r.refuseBucket(c.err)
			r.takeBucketLogins()
			r.inspectFor(time.Hour, k)
			r.between(name+": failed logins in the first hour", r.takeBucketLogins(), 2, c.firstHour)

			r.lib.RetryLogin()
			r.inspectFor(10*time.Second, k)
			r.between(name+": failed logins after a reload", r.takeBucketLogins(), 1, 4)

			r.set(faults{})
			r.lib.RetryLogin()
			r.equal(name+": connects after a repair and a reload", r.canInspect(), true)
			work(maxRetryDelay+time.Second, k)
			k.expect("EXEC q", "")
			r.equal(name+": rejected user", r.lib.Status().RejectedUser, "")
		}, proc("p", "RETURN"), proc("q", "RETURN"))
	}
}

// A pause that has grown while a database was offline must not make a login with fewer permissions read its code.
func TestOnlineDatabaseEndsItsPause(t *testing.T) {
	simulate(t, func(r *rig) {
		r.lib.SetLogin(r.owner("sluice"))
		for range 1000 {
			r.lib.login.Load().record("db", ErrDatabase, time.Now())
		}
		r.refuseBucket(ErrDatabase, "")
		r.client(r.executeOnly("app"), "db").expect("EXEC p", "")
	}, proc("p", "RETURN"))
}
