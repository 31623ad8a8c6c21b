package bucket

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
)

func TestRequestTakesItsSetupFromAnotherDriversConnection(t *testing.T) {
	const mine, other = 7, 8
	own, now := backend.Key{User: "u", AppName: "erp", OtherApps: true, PacketSize: largePacket, Transaction: true}, time.Unix(100, 0)
	for name, tt := range map[string]struct {
		change func(*backend.Conn)
		taken  bool
	}{
		"it names the default language": {func(*backend.Conn) {}, true},
		"it has another setup":          {func(c *backend.Conn) { c.Session.Print = other }, false},
		"it has got another language":   {func(c *backend.Conn) { c.Answer.Language = "Deutsch" }, false},
		"it has got other features":     {func(c *backend.Conn) { c.Key.Features, c.Answer.Negotiated = "utf8", "utf8" }, false},
		"it has another user":           {func(c *backend.Conn) { c.Key.User = "v" }, false},
		"it has another database":       {func(c *backend.Conn) { c.Key.Database = "db2" }, false},
		"it has another application":    {func(c *backend.Conn) { c.Key.AppName = "crm" }, false},
		"it has smaller packets":        {func(c *backend.Conn) { c.Key.PacketSize = smallPacket }, false},
	} {
		s := &state{conns: newConnections(), settings: Settings{Limit: 10}}
		idle := func(print uint64) *backend.Conn {
			return &backend.Conn{
				Key: own, IdleSince: now.Add(-time.Second), Answer: &backend.Answer{Negotiated: "none", Language: "us_english"},
				Session: backend.Session{Owner: 2, Print: print, Unread: true},
			}
		}
		prepared := idle(mine)
		prepared.Key.Language = "us_english"
		tt.change(prepared)
		s.conns.idle.put(idle(other))
		s.conns.idle.put(prepared)
		r := &Request{Key: own, Session: 1, Trusted: true, Print: mine, Negotiated: "none", Language: "us_english", arrived: now}
		if got := s.takePrepared(r, now); (got == prepared) != tt.taken || got != nil && got != prepared {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestSlowSetupGetsTimeToFinish(t *testing.T) {
	now, set := time.Unix(100, 0), newIdleSet()
	usual := setupTime(time.Millisecond)
	var conns []*backend.Conn
	for _, idle := range []time.Duration{4 * usual, 3 * usual, usual} {
		c := &backend.Conn{IdleSince: now.Add(-idle), Session: backend.Session{Owner: 2, Print: 7, Unread: true, RoundTrip: time.Millisecond}}
		set.put(c)
		conns = append(conns, c)
	}
	if got := set.takeFor(&Request{Session: 1, Trusted: true, Print: 7, arrived: now}); got != conns[1] {
		t.Errorf("got the connection that was idle for %v", now.Sub(got.IdleSince))
	}
}
