package logins

import (
	"bytes"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// pooledLogin returns a login of transaction pooling.
func pooledLogin(user, password string) (ID, *tds.Login7) {
	id := ID{Key: backend.Key{User: user, Database: "db", Transaction: true}}
	copy(id.Digest[:], password)
	return id, &tds.Login7{Version: tds.V74, UserName: user, Password: password}
}

func expire(c *Cache, times int) {
	for range times {
		c.Expire(epoch)
	}
}

// A login is stored while a session references it, and not long after.
func TestLoginsAreForgotten(t *testing.T) {
	c := NewCache()
	a, login := pooledLogin("a", "secret")
	b, other := pooledLogin("b", "other")
	first, second := c.Retain(a, login), c.Retain(a, login)
	if first == 0 || first != second {
		t.Fatalf("references %d and %d", first, second)
	}
	if l := c.Load(a); l == nil || l.Password != "secret" {
		t.Fatalf("%+v", l)
	}
	if !c.Store(b, other) { // no session retains this login
		t.Fatal("not stored")
	}
	c.Release(a, first)
	expire(c, 5)
	if c.Load(a) == nil || c.Load(b) != nil {
		t.Errorf("with one session left: %v; with none: %v", c.Load(a), c.Load(b))
	}
	c.Release(a, first)
	expire(c, 1)
	if c.Load(a) == nil {
		t.Error("dropped immediately")
	}
	third := c.Retain(a, login)
	expire(c, 5)
	if c.Load(a) == nil {
		t.Error("dropped although a session has retained it again")
	}
	c.Release(a, third)
	expire(c, 2)
	if c.Load(a) != nil || c.sealed.byID.Len() != 0 || len(c.sealed.unused) != 0 {
		t.Errorf("%d logins are stored without a session", c.sealed.byID.Len())
	}
}

// References to a dropped login do not affect the stored login that replaced it.
func TestSessionsOfForgottenLogins(t *testing.T) {
	c := NewCache()
	id, login := pooledLogin("a", "secret")
	old := c.Retain(id, login)
	c.ForgetUser("a")
	current := c.Retain(id, login)
	c.Release(id, old)
	expire(c, 2)
	if c.Load(id) == nil {
		t.Error("dropped although a session still has it")
	}
	if old == current {
		t.Error("both have the same reference")
	}
	c.ForgetUser("a")
	if ref := c.Retain(id, nil); ref != 0 {
		t.Errorf("reference %d without a login", ref)
	}
}

func TestSessionPoolingStoresNoLogin(t *testing.T) {
	c := NewCache()
	id, login := pooledLogin("a", "secret")
	id.Key.Transaction = false
	if c.Store(id, login) || c.Retain(id, login) != 0 || c.Load(id) != nil {
		t.Error("a password is stored that no session needs")
	}
}

func TestLoginsAreSealedAndBounded(t *testing.T) {
	c := NewCache()
	id := func(i int) ID {
		id, _ := pooledLogin(fmt.Sprint("user", i), "Pa55word")
		return id
	}
	for i := range maxStoredLogins + 3 {
		c.Retain(pooledLogin(fmt.Sprint("user", i), "Pa55word"))
		if i == 10 {
			c.Load(id(0))
		}
	}
	if n := c.sealed.byID.Len(); n != maxStoredLogins {
		t.Errorf("%d logins", n)
	}
	for i, want := range []bool{true, false, false, false, true} {
		if stored := c.Load(id(i)) != nil; stored != want {
			t.Errorf("login %d is stored: %v; the least recently used must be evicted", i, stored)
		}
	}
	if s := c.sealed.peek(id(7)); bytes.Contains(s.ciphertext, tds.AppendUTF16(nil, "user7")) {
		t.Error("not encrypted")
	}
}
