package backend

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// serverQuirks are the quirks of a scripted server.
type serverQuirks struct {
	announces, keeps, lasting, inside bool
	guid                              bool                   // CONTEXT_INFO() is never NULL
	unknown                           []string               // the server refuses batches that contain any of these strings
	hangsUp                           string                 // the server disconnects when it receives this text
	lacksMemory                       func(text string) bool // may be nil
}

// serve responds to requests like a server session with these quirks.
func (h *serverQuirks) serve(c *tdstest.ServerConn) error {
	context, rowcount, count := false, false, int32(0)
	for {
		m, err := c.Receive()
		if err != nil {
			return err
		}
		if m.Type == tds.PacketRPC { // the only RPC is the probe that runs setInRPC through sp_executesql
			rowcount = h.lasting
			if err := c.Reply(tdstest.DoneAnswer(c, m)); err != nil {
				return err
			}
			continue
		}
		q, err := tds.DecodeSQLBatch(m.Payload, c.Version)
		if err != nil {
			return err
		}
		if h.hangsUp != "" && strings.Contains(q.Text, h.hangsUp) {
			return nil
		}
		var b []byte
		if m.Status&tds.StatusReset != 0 {
			b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(b)
			context, rowcount, count = context && h.keeps, false, 0
		}
		answer := tdstest.Answer(tdstest.DoneAnswer)
		switch {
		case h.lacksMemory != nil && h.lacksMemory(q.Text):
			answer = tdstest.ErrorAnswer(tds.ServerError{Number: 701, Class: 17, Text: "insufficient memory"})
		case h.refuses(q.Text):
			answer = tdstest.ErrorAnswer(tds.ServerError{Number: 15871, Class: 16, Text: "not supported"})
		case q.Text == tranCountQuery:
			answer = tdstest.IntRows(count)
		case h.guid && strings.HasPrefix(q.Text, "SELECT CASE WHEN CONTEXT_INFO() IS NULL"):
			answer = tdstest.IntRows(1)
		case q.Text == contextInfoQuery:
			answer = tdstest.IntRows(0)
			if context {
				answer = tdstest.IntRows(1)
			}
		case q.Text == setContext:
			context = true
		case q.Text == setInDynamicSQL:
			rowcount = h.inside
		case q.Text == clearRowCount:
			rowcount = false
		case q.Text == twoRowsQuery && rowcount:
			answer = tdstest.IntRows(1)
		case q.Text == twoRowsQuery:
			answer = tdstest.IntRows(1, 2)
		case q.Text == beginTran && h.announces:
			count++
			b = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(7)}.Append(b)
		}
		if err := c.Reply(append(b, answer(c, m)...)); err != nil {
			return err
		}
	}
}

func (h *serverQuirks) refuses(text string) bool {
	for _, u := range h.unknown {
		if strings.Contains(text, u) {
			return true
		}
	}
	return false
}

func (h *serverQuirks) start(t *testing.T) *tdstest.Server {
	// The server does not acknowledge session recovery.
	return tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK([]byte{}), h.serve})
}

// A server's traits are probed at the first login, for any TDS version, and are not inferred from its
// product name.
func TestTraitsAreLearnt(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		h       serverQuirks
		version tds.Version
		want    Traits
	}{
		{"SQL Server", serverQuirks{announces: true}, tds.V74, Traits{}},
		{"SQL Server, an old client", serverQuirks{announces: true}, tds.V72, Traits{}},
		{"SQL Server, before ENVCHANGE 8", serverQuirks{}, tds.V71, Traits{Silent: true}},
		{"Azure SQL Database", serverQuirks{announces: true, guid: true}, tds.V74, Traits{}},
		{"keeps and is silent", serverQuirks{keeps: true, lasting: true}, tds.V74, Traits{Silent: true, Keeps: true, Lasting: true}},
		{"keeps and is silent, an old client", serverQuirks{keeps: true, lasting: true}, tds.V73B, Traits{Silent: true, Keeps: true, Lasting: true}},
		{"keeps what any text sets", serverQuirks{announces: true, lasting: true, inside: true}, tds.V74, Traits{Lasting: true, LastingInside: true}},
		{"knows no count", serverQuirks{announces: true, unknown: []string{"@@TRANCOUNT"}}, tds.V74, Traits{Uncounted: true}},
		{"knows nothing", serverQuirks{unknown: []string{"TRAN", "CONTEXT_INFO", "ROWCOUNT"}}, tds.V74, Traits{Uncounted: true, OneLevel: true, Contextless: true}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.h.start(t)
			to, l := target(s), login()
			l.Version = tc.version
			asked := 0
			for i := range 3 {
				c, err := Dial(context.Background(), to, l, Key{Transaction: true})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Abort()
				if c.Answer.Traits != tc.want {
					t.Errorf("login %d: %+v, want %+v", i, c.Answer.Traits, tc.want)
				}
				if tc.want.Keeps {
					asked++ // each new connection also runs loginStateQuery
				}
				if n := len(received(s, tds.PacketSQLBatch)); i == 0 {
					asked = n
				} else if n != asked {
					t.Errorf("login %d: the server was asked again", i)
				}
			}
			c, err := Dial(context.Background(), to, l, Key{Transaction: true})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Abort()
			if err := c.Clean(context.Background()); err != nil {
				t.Error("it cannot be cleaned:", err)
			}
		})
	}
}

// Session pooling does not probe a server that accepts the usual cleanup. After a refused cleanup, the
// next login probes it.
func TestTraitsAfterARefusedCleaning(t *testing.T) {
	t.Parallel()
	h := serverQuirks{unknown: []string{"@@TRANCOUNT", "ISOLATION"}}
	s := h.start(t)
	to := target(s)
	clean := func() error {
		t.Helper()
		c, err := Dial(context.Background(), to, login(), Key{})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Abort()
		return c.Clean(context.Background())
	}
	if err := clean(); err == nil {
		t.Fatal("cleaned by a batch that the server refuses")
	}
	for range 3 {
		if err := clean(); err != nil {
			t.Error(err)
		}
	}
}

// If a client may have set session context keys, a connection can be cleaned only if the server's
// reset clears them. The result of one probe applies to all logins.
func TestCleanAfterKeysOfTheSessionContext(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		h     serverQuirks
		clean bool
	}{
		{"SQL Server", serverQuirks{announces: true}, true},
		{"keeps them", serverQuirks{keeps: true, lasting: true}, false},
		{"hangs up on questions", serverQuirks{hangsUp: "sp_executesql"}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.h.start(t)
			to := target(s)
			for range 2 {
				c, err := Dial(context.Background(), to, login(), Key{})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Abort()
				if err := c.Clean(context.Background()); err != nil {
					t.Fatal("before any client:", err)
				}
				c.Keys = true
				if err := c.Clean(context.Background()); (err == nil) != tc.clean || c.Keys == tc.clean {
					t.Errorf("%v, keys %v", err, c.Keys)
				}
			}
		})
	}
}

// A server that disconnects during the probes is assumed to have the worst traits, and is still used.
func TestTraitsOfAServerThatHangsUp(t *testing.T) {
	t.Parallel()
	h := serverQuirks{hangsUp: "sp_executesql"}
	s := h.start(t)
	c, err := Dial(context.Background(), target(s), login(), Key{Transaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Abort()
	if got := c.Answer.Traits; !got.Silent || !got.Keeps {
		t.Errorf("%+v", got)
	}
	if n := len(received(s, tds.PacketLogin7)); n != 2 {
		t.Errorf("%d logins", n)
	}
}

func TestTransientErrorIsNoTrait(t *testing.T) {
	t.Parallel()
	for _, probe := range []string{tranCountQuery, setReadCommitted, contextInfoQuery, beginTran} {
		var failed atomic.Bool
		h := serverQuirks{lacksMemory: func(text string) bool { return text == probe && !failed.Swap(true) }}
		l := login()
		l.Version = tds.V71
		c, err := Dial(context.Background(), target(h.start(t)), l, Key{Transaction: true})
		if err != nil {
			t.Fatal(err)
		}
		c.Abort()
		if got := c.Answer.Traits; got != (Traits{Silent: true}) || !failed.Load() {
			t.Errorf("after a failure of %q: %+v", probe, got)
		}
	}
}
