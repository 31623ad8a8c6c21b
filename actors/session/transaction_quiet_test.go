package session

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// unannouncingServer is a scripted server that reveals T-SQL transactions only in DONE tokens,
// and not at all inside procedures. It records the requests of all its connections.
type unannouncingServer struct {
	node *node
	mu   sync.Mutex
	ran  []string
	deny atomic.Bool // the query for @@TRANCOUNT is refused
	ack  []byte      // extra tokens in the login response
	keep bool        // a reset keeps CONTEXT_INFO
	// babelfish sets CurCmd to 2 in the DONE token of a BEGIN, as recorded from Babelfish 4.3.
	babelfish bool
}

func (s *unannouncingServer) texts() string {
	s.node.awaitProbes()
	s.mu.Lock()
	defer s.mu.Unlock()
	all := strings.Join(s.ran, " | ")
	s.ran = nil
	return all
}

func (s *unannouncingServer) script() tdstest.Script {
	greet := tdstest.LoginOK([]byte{}) // acknowledges no features
	if s.ack != nil {
		greet = tdstest.LoginOK(s.ack)
	}
	return tdstest.Script{plainBegin(), greet, func(c *tdstest.ServerConn) error {
		count := int32(0)
		return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			s.mu.Lock()
			s.ran = append(s.ran, text)
			s.mu.Unlock()
			var b []byte
			switch {
			case m.Status&tds.StatusResetSkipTran != 0:
				b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(b)
			case m.Status&tds.StatusReset != 0:
				count, b = 0, tds.EnvChange{Type: tds.EnvResetConnection}.Append(b)
			}
			d := tds.Done{}
			switch {
			case m.Type == tds.PacketAttention:
				return tdstest.AcknowledgeAttention(c)
			case text == "SELECT @@TRANCOUNT" && s.deny.Load():
				e := tds.ServerError{Number: 195, Class: 15, Text: "not a recognized function"}
				return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(b, c.Version), c.Version))
			case text == "SELECT @@TRANCOUNT":
				return c.Reply(append(b, tdstest.IntRows(count)(c, m)...))
			case strings.Contains(text, "SUBSTRING(CONTEXT_INFO()") && !s.keep:
				return c.Reply(append(b, tdstest.IntRows(0)(c, m)...))
			case strings.HasPrefix(text, "BEGIN TRAN"):
				count++
				d.CurCmd = tds.CurCmdBegin
				if s.babelfish {
					d.CurCmd = 2
				}
			case strings.HasPrefix(text, "COMMIT"):
				count--
				d.CurCmd = tds.CurCmdCommit
			case strings.HasPrefix(text, "EXEC begins"):
				count++
			case strings.HasPrefix(text, "EXEC ends"):
				count = 0
			case strings.HasPrefix(text, "FAIL"), strings.HasPrefix(text, "SELECT 1/0"):
				count = 0
				e := tds.ServerError{Number: 8134, Class: 16, Text: "an error that rolls back"}
				return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(b, c.Version), c.Version))
			}
			return c.Reply(d.Append(b, c.Version))
		})(c)
	}}
}

// connect logs a client in, and drops the node's probe queries from the record.
func (s *unannouncingServer) connect(n *node) *tdstest.Client {
	n.t.Helper()
	c := n.connect(credentials())
	s.texts()
	return c
}

func startQuiet(t *testing.T, s *unannouncingServer, mode Announcing) *node {
	t.Helper()
	srv := newServer(t, s.script())
	s.node = startNode(t, srv.Addr(), func(o *setup) {
		transactionPooled(2)(o)
		o.transaction.Transactions = mode
	})
	return s.node
}
