package catalogconn

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// oneConnection is a governor that grants every request the same connection.
type oneConnection struct{ conn *backend.Conn }

func (g oneConnection) Receive(_ *actor.Context[bucket.Msg], m bucket.Msg) {
	if m, ok := m.(bucket.Acquire); ok {
		_ = m.Reply(bucket.Grant{Lease: &bucket.Lease{Conn: g.conn}})
	}
}

func TestMessagesPerCheck(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Databases: []string{"db", "other"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	target := &backend.Target{Address: server.Addr().String(), ConnectTimeout: testwait.Timeout, CleanTimeout: testwait.Timeout, Learnt: &backend.Learnt{}}
	for _, c := range []struct {
		name              string
		transaction, used bool
		messages, resets  int
	}{
		{"unused", true, false, 1, 0},
		{"after a client", true, true, 1, 1},
		{"after a client in session pooling", false, true, 3, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			login, key := backend.Request(&tds.Login7{Version: tds.V74, UserName: "u", Password: "p", Database: "db", PacketSize: 4096}, backend.Match{})
			if c.transaction {
				backend.ForTransactionPooling(&login, &key)
			}
			b, err := backend.Dial(t.Context(), target, &login, key)
			if err != nil {
				t.Fatal(err)
			}
			defer b.Abort()
			if c.used {
				if _, err := (&conn{backend: b}).exchange(t.Context(), 0, "USE other"); err != nil {
					t.Fatal(err)
				}
				b.Session.Owner = 7
			}
			governor := actor.Spawn(actor.NewSystem(), "governor", func() actor.Actor[bucket.Msg] { return oneConnection{b} }, actor.With())
			defer governor.Stop(nil)

			before := server.Stats()
			leased, err := Lease(t.Context(), governor, &bucket.Request{Key: key})
			if err != nil {
				t.Fatal(err)
			}
			rows, err := leased.Query(t.Context(), storedcode.Query{Text: "SELECT CONCAT(DB_NAME(), @p0)", Params: []string{"'s"}})
			leased.Release()
			if after := server.Stats(); after.Requests-before.Requests != c.messages || after.Resets-before.Resets != c.resets {
				t.Errorf("%d messages and %d resets, want %d and %d", after.Requests-before.Requests, after.Resets-before.Resets, c.messages, c.resets)
			}
			if fmt.Sprint(rows) != "[db's]" {
				t.Errorf("the query returned %q, %v", rows, err)
			}
			if next := b.Session.Owner; c.transaction && next != backend.CatalogOwner {
				t.Errorf("the owner is %d, so the next client would not reset the session", next)
			}
		})
	}
}
