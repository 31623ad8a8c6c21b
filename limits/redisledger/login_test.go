package redisledger

import (
	"errors"
	"strings"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// A password is changed in Redis and then in the client. A password that Redis rejects is not adopted.
func TestAnotherPassword(t *testing.T) {
	s := startInstalled(t)
	acl := func(args ...any) {
		t.Helper()
		if err := s.client.Do(t.Context(), args...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	acl("ACL", "SETUSER", "ledger", "on", ">old", "~*", "+@all")
	login := func(password string) Config {
		return Config{Addrs: []string{s.addr}, Username: "ledger", Password: password, Key: Key("f")}
	}
	l := expectEmptyLedger(t, login("old"))
	if err := Try(t.Context(), login("wrong")); !errors.Is(err, ErrRejected) || !strings.Contains(err.Error(), "WRONGPASS") {
		t.Errorf("a wrong one: %v", err)
	}
	reconnects := func() error {
		t.Helper()
		acl("CLIENT", "KILL", "USER", "ledger")
		_, err := l.Do(t.Context(), limits.Hello{}) // this call finds the connection closed, or opens another
		if err != nil {
			_, err = l.Do(t.Context(), limits.Hello{})
		}
		return err
	}
	if err := reconnects(); err != nil {
		t.Errorf("after a wrong one: %v", err)
	}
	acl("ACL", "SETUSER", "ledger", "resetpass", ">new")
	if err := reconnects(); err == nil {
		t.Error("the old password is good for a new connection")
	}
	if err := Try(t.Context(), login("new")); err != nil {
		t.Fatal(err)
	}
	l.Use(login("new"))
	if err := reconnects(); err != nil {
		t.Errorf("after the right one: %v", err)
	}
}
