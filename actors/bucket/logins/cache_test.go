package logins

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

func exists(is bool) func(backend.Key, *backend.Answer) bool {
	return func(backend.Key, *backend.Answer) bool { return is }
}

func refusedWith(numbers ...int32) *backend.LoginError {
	e := &backend.LoginError{}
	for _, n := range numbers {
		e.Errors = append(e.Errors, &tds.ServerError{Number: n, State: 1, Class: 14, Text: "no"})
	}
	return e
}

// cacheWith returns a cache that has the verified password, login response and
// stored login of one user.
func cacheWith(user string) (*Cache, ID) {
	c := NewCache()
	c.SetMaxAge(time.Hour)
	id, login := pooledLogin(user, "secret")
	c.Accepted(id, epoch)
	c.StoreAnswer(id.Key, &backend.Answer{Database: "db"})
	c.Retain(id, login)
	return c, id
}

// contents reports whether the cache has a login's verified password, response and stored LOGIN7.
func contents(c *Cache, id ID) (has [3]bool) {
	return [3]bool{c.Proven(id, epoch), c.Answer(id.Key) != nil, c.Load(id) != nil}
}

func TestProofIsExactAndExpires(t *testing.T) {
	c, id := cacheWith("app")
	otherPassword, otherDatabase := id, id
	otherPassword.Digest[31]++
	otherDatabase.Key.Database = "other"
	if c.Proven(otherPassword, epoch) || c.Proven(otherDatabase, epoch) {
		t.Error("one login proves another")
	}
	if !c.Proven(id, epoch.Add(time.Hour-1)) || c.Proven(id, epoch.Add(time.Hour)) {
		t.Error("the proof does not last exactly the maximum age")
	}
	c.Expire(epoch.Add(time.Hour))
	if len(c.proofs) != 0 {
		t.Error("an expired proof is kept")
	}
}

// Only a rejection of the credentials makes the cache forget them.
func TestWhatRefusesCredentials(t *testing.T) {
	for _, tt := range []struct {
		name string
		err  error
		want bool
	}{
		{"wrong password", refusedWith(18456), true},
		{"disabled", refusedWith(18470), true},
		{"locked", refusedWith(18486, 18456), true},
		{"expired", refusedWith(18487), true},
		{"to be changed", refusedWith(18488), true},
		{"no access to the database", refusedWith(916, 4060, 18456), false},
		{"database is gone", refusedWith(4060, 18456), false},
		{"secondary replica", refusedWith(976), false},
		{"replica has no role yet", refusedWith(983), false},
		{"server is being updated", refusedWith(18401), false},
		{"failover of Azure SQL", refusedWith(40613), false},
		{"paused server", refusedWith(17142), false},
		{"logon trigger", refusedWith(17892), false},
		{"no answer", errors.New("connection refused"), false},
		{"no error token", &backend.LoginError{}, false},
	} {
		if got := BadCredentials(tt.err); got != tt.want {
			t.Errorf("%s: %v", tt.name, got)
		}
		c, id := cacheWith("app")
		c.Refused(id, tt.err)
		if got, want := contents(c, id), [3]bool{!tt.want, tt.name == "no answer", !tt.want}; got != want {
			t.Errorf("%s: has proof, answer, login: %v, want %v", tt.name, got, want)
		}
	}
}

func TestInvalidation(t *testing.T) {
	for _, tt := range []struct {
		name string
		do   func(*Cache, ID)
		want [3]bool // whether the verified password, the response and the stored login remain
	}{
		{"another client's wrong password", func(c *Cache, id ID) { c.Refused(ID{Key: id.Key}, refusedWith(18456)) }, [3]bool{true, false, true}},
		{"password change", func(c *Cache, _ ID) { c.ForgetUser("app") }, [3]bool{false, true, false}},
		{"password change, other spelling", func(c *Cache, _ ID) { c.ForgetUser("APP ") }, [3]bool{false, true, false}},
		{"another user's password change", func(c *Cache, _ ID) { c.ForgetUser("app2") }, [3]bool{true, true, true}},
		{"new server", func(c *Cache, _ ID) { c.ForgetServer() }, [3]bool{false, false, true}},
		{"database", func(c *Cache, _ ID) { c.ForgetDatabase("DB") }, [3]bool{true, false, true}},
		{"all databases", func(c *Cache, _ ID) { c.ForgetDatabase("") }, [3]bool{true, false, true}},
		{"another database", func(c *Cache, _ ID) { c.ForgetDatabase("db2") }, [3]bool{true, true, true}},
		{"connected", func(c *Cache, id ID) {
			c.PruneAnswers(func(k backend.Key, _ *backend.Answer) bool { return k == id.Key }, exists(false))
		}, [3]bool{true, true, true}},
		{"not connected", func(c *Cache, _ ID) {
			c.PruneAnswers(func(backend.Key, *backend.Answer) bool { return false }, exists(false))
		}, [3]bool{true, false, true}},
		{"another login is connected", func(c *Cache, _ ID) {
			c.PruneAnswers(func(backend.Key, *backend.Answer) bool { return false }, exists(true))
		}, [3]bool{true, true, true}},
	} {
		c, id := cacheWith("App")
		tt.do(c, id)
		if got := contents(c, id); got != tt.want {
			t.Errorf("%s: has proof, answer, login: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestCredentialsAreBounded(t *testing.T) {
	c := NewCache()
	for i := range maxProofs + 3 {
		id := ID{backend.Key{User: "u", PacketSize: i}, Digest{1}}
		c.Accepted(id, epoch)
		c.Accepted(id, epoch)
	}
	if len(c.proofs) != maxProofs {
		t.Errorf("%d proofs", len(c.proofs))
	}
	c.ForgetUser("u")
	if len(c.proofs) != 0 {
		t.Errorf("%d are left of a user whose password has changed", len(c.proofs))
	}
}

func TestAnswersAreBounded(t *testing.T) {
	c := NewCache()
	for i := range maxResponses + 3 {
		key := backend.Key{HostName: fmt.Sprint("pod", i), Transaction: true}
		c.StoreAnswer(key, &backend.Answer{})
		c.StoreAnswer(key, &backend.Answer{})
		if c.Answer(key) == nil {
			t.Fatal("not stored")
		}
	}
	if len(c.responses) != maxResponses {
		t.Errorf("%d answers", len(c.responses))
	}
}
