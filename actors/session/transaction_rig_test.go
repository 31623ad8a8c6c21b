package session

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// transactionSettings are the shipped defaults, except that stored code is not read: scripted
// servers have no catalog. startPrepared reads it.
func transactionSettings() *TransactionSettings {
	return &TransactionSettings{
		Statements: prepared.NewStore(prepared.Limits{}), Judge: statement.Judge{Texts: statement.NewTexts()},
		IdentityHold: configs.Defaults().Pool.IdentityHold, Transactions: AskWhereDoubtful, Idle: new(reclaim.Clients),
	}
}

// transactionPooled configures transaction pooling with the given connection limit.
func transactionPooled(limit int) func(*setup) {
	return func(o *setup) { o.limit, o.transaction = limit, transactionSettings() }
}

// holdingQuery returns a row, and makes its transaction keep the connection. A transaction that has
// run only plain reads may be released at any time.
const holdingQuery = "SAVE TRANSACTION held SELECT 1"

// keepingTransactions is transactionPooled without the release of read-only transactions, for
// scripted servers that expect an exact sequence of requests.
func keepingTransactions(limit int) func(*setup) {
	return func(o *setup) {
		transactionPooled(limit)(o)
		o.transaction.Raised = statement.SetOf(statement.Transaction)
	}
}

// txServer is a scripted server that supports transactions, through transaction-manager requests or
// batches that start with "BEGIN" or "COMMIT". It answers other requests with a row. The slow
// callback answers the batch "slow", for example after an attention.
type txServer struct {
	mu            sync.Mutex
	last          uint64 // the last descriptor issued
	resets        int
	ran           []string
	ignoresResets bool // the server ignores resets
	slow          func(c *tdstest.ServerConn, head []byte) error
}

func (s *txServer) descriptor() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	return s.last
}

func (s *txServer) texts() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.ran...)
}

func (s *txServer) script() tdstest.Script {
	return tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
		open := uint64(0)
		for {
			m, err := c.Receive()
			if err != nil {
				return ignoreDisconnect(err)
			}
			var body []byte
			if m.Status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 && !s.ignoresResets {
				if m.Status&tds.StatusReset != 0 {
					open = 0
				}
				body = tds.EnvChange{Type: tds.EnvResetConnection}.Append(body)
				s.mu.Lock()
				s.resets++
				s.mu.Unlock()
			}
			if m.Type == tds.PacketAttention {
				if err := tdstest.AcknowledgeAttention(c); err != nil {
					return ignoreDisconnect(err)
				}
				continue
			}
			word := ""
			if m.Type == tds.PacketSQLBatch {
				b, err := tds.DecodeSQLBatch(m.Payload, c.Version)
				if err != nil {
					return err
				}
				s.mu.Lock()
				s.ran = append(s.ran, b.Text)
				s.mu.Unlock()
				word, _, _ = strings.Cut(b.Text, " ")
			}
			if m.Type == tds.PacketTransMgr {
				b, err := tds.DecodeTransMgr(m.Payload, c.Version)
				if err != nil {
					return err
				}
				word = map[tds.TransMgrType]string{tds.TMBegin: "BEGIN", tds.TMCommit: "COMMIT", tds.TMRollback: "ROLLBACK"}[b.Type]
			}
			var old []byte
			if open != 0 {
				old = tds.TransactionBytes(open)
			}
			switch word {
			case "BEGIN":
				open = s.descriptor()
				body = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(open)}.Append(body)
			case "COMMIT":
				body, open = tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: old}.Append(body), 0
			case "ROLLBACK":
				body, open = tds.EnvChange{Type: tds.EnvRollbackTransaction, OldBytes: old}.Append(body), 0
			case "slow":
				if err := s.slow(c, body); err != nil {
					return ignoreDisconnect(err)
				}
				continue
			case "fatal":
				e := tds.ServerError{Number: 824, State: 2, Class: 24, Text: "a page is torn"}
				if err := c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(body, c.Version), c.Version)); err != nil {
					return ignoreDisconnect(err)
				}
				_, err := c.Receive() // a real server closes the connection, but not immediately
				return ignoreDisconnect(err)
			case "hangup":
				return nil
			case "bye":
				return ignoreDisconnect(c.Reply(tds.Done{}.Append(body, c.Version)))
			default:
				if !strings.HasPrefix(word, "IF") && !strings.HasPrefix(word, "SET") && !strings.HasPrefix(word, "USE") {
					body = append(body, tdstest.IntRows(1)(c, m)...)
					if err := c.Reply(body); err != nil {
						return ignoreDisconnect(err)
					}
					continue
				}
			}
			if err := c.Reply(tds.Done{}.Append(body, c.Version)); err != nil {
				return ignoreDisconnect(err)
			}
		}
	}}
}

// inTran runs a batch that carries a transaction's descriptor.
func inTran(t testing.TB, c *tdstest.Client, text string, descriptor uint64) tdstest.Response {
	t.Helper()
	b := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: descriptor}, Text: text}.Append(nil, tds.V74)
	if _, err := c.Conn().Write(tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, b)); err != nil {
		t.Fatal(err)
	}
	r, err := c.Read()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// untilAttention simulates a slow request. When an attention arrives, it sends a truncated response
// and then the acknowledgement.
func untilAttention(c *tdstest.ServerConn, head []byte) error {
	m, err := c.Receive()
	if err != nil || m.Type != tds.PacketAttention {
		return fmt.Errorf("%v, %w", m.Type, err)
	}
	if err := c.Reply(tds.Done{Status: tds.DoneError}.Append(head, c.Version)); err != nil {
		return err
	}
	return tdstest.AcknowledgeAttention(c)
}

// beginOnServer begins a transaction that keeps its backend. A lone BEGIN would be deferred.
const beginOnServer = "BEGIN TRAN SAVE TRAN held"

// awaitProbes waits for the queries that follow a response, such as the one for @@TRANCOUNT.
func (n *node) awaitProbes() {
	eventually(n.t, "no client's state is being probed", func() bool {
		for _, c := range n.srv.sessions.conns() {
			if c.Service().Stage() == "asking" {
				return false
			}
		}
		return true
	})
}
