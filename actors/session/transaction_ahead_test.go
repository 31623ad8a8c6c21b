package session

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// setupServer is a scripted server that records its requests, and rejects one that does not name
// the open transaction. A request with the reset bit is recorded with "!".
type setupServer struct {
	mu   sync.Mutex
	got  []string
	last uint64 // the last transaction descriptor issued
	// next replaces the response to the next setup batch.
	next func(c *tdstest.ServerConn, reset []byte) error
}

func (s *setupServer) record(text string) (descriptor uint64, answer func(*tdstest.ServerConn, []byte) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.got, s.last = append(s.got, text), s.last+1
	if strings.HasPrefix(text, "!SET") {
		answer, s.next = s.next, nil
	}
	return s.last, answer
}

func (s *setupServer) onNextSetup(answer func(c *tdstest.ServerConn, reset []byte) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = answer
}

// expect waits for len(want) requests, compares them with want, and clears the record.
func (s *setupServer) expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	eventually(t, fmt.Sprintf("the server gets %q", want), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		got, s.got = append(got, s.got...), nil
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		t.Fatalf("the server got %q, want %q", got, want)
	}
}

func (s *setupServer) script() tdstest.Script {
	return tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
		open := uint64(0)
		return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			if m.Type == tds.PacketAttention {
				return tdstest.AcknowledgeAttention(c)
			}
			if h, err := tds.DecodeAllHeaders(m.Payload, c.Version); err != nil || h.Transaction != open {
				text = "WRONG DESCRIPTOR " + text
			}
			if m.Type == tds.PacketTransMgr {
				request, _ := tds.DecodeTransMgr(m.Payload, c.Version)
				text += map[tds.TransMgrType]string{tds.TMBegin: "begin", tds.TMCommit: "commit"}[request.Type]
			}
			if strings.Contains(text, "CLOSE ALL SYMMETRIC KEYS") {
				text = "cleaning"
			}
			var body []byte
			if m.Status&tds.StatusReset != 0 {
				text, open, body = "!"+text, 0, tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
			}
			descriptor, answer := s.record(text)
			if answer != nil {
				return answer(c, body)
			}
			if strings.HasSuffix(text, "USE [other]") {
				body = tds.EnvChange{Type: tds.EnvDatabase, New: "other"}.Append(body)
			}
			if open != 0 && (text == "commit" || strings.Contains(text, "ROLLBACK")) {
				body, open = tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: tds.TransactionBytes(open)}.Append(body), 0
			}
			if strings.HasSuffix(text, "begin") || strings.HasSuffix(text, "BEGIN TRANSACTION") {
				body, open = tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(descriptor)}.Append(body), descriptor
			}
			return c.Reply(tds.Done{Status: tds.DoneCount}.Append(body, c.Version))
		})(c)
	}}
}

const (
	arithAbort    = "SET ARITHABORT ON"
	thenBegin     = "\nBEGIN TRANSACTION"
	rollBackFirst = "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION"
)

// startSetUpAhead starts a node with one server connection, and two clients that have both set
// ARITHABORT. When it returns, the node has already reset the connection and set ARITHABORT again,
// ready for the next request.
func startSetUpAhead(t *testing.T) (n *node, s *setupServer, a, b *tdstest.Client) {
	t.Helper()
	s = new(setupServer)
	n = startNode(t, newServer(t, s.script()).Addr(), keepingTransactions(1))
	a, b = n.connect(credentials()), n.connect(credentials())
	runSteps(t, a, arithAbort)
	runSteps(t, b, arithAbort)
	runSteps(t, a, "SELECT 0")
	runSteps(t, b, "SELECT 0")
	s.expect(t, arithAbort, "!"+arithAbort, "!"+arithAbort, "SELECT 0", "!"+arithAbort, "SELECT 0", "!"+arithAbort)
	return n, s, a, b
}

func TestSetupIsSentAhead(t *testing.T) {
	t.Parallel()
	n, s, a, b := startSetUpAhead(t)
	for _, c := range []*tdstest.Client{a, b, a} {
		runSteps(t, c, "SELECT 1")
		s.expect(t, "SELECT 1", "!"+arithAbort)
	}
	// A client that gets its previous connection again needs no reset.
	runSteps(t, a, "SELECT 2", "SELECT 3")
	s.expect(t, "SELECT 2", "SELECT 3")
	runSteps(t, b, "SELECT 4")
	s.expect(t, "!"+arithAbort, "SELECT 4", "!"+arithAbort)
	// A client with other settings gets a reset of its own.
	runSteps(t, n.connect(credentials()), "SELECT 5")
	s.expect(t, "!SELECT 5")
	if got := n.trips.get("setup"); got != 8 {
		t.Errorf("counted %d setups, want 8", got)
	}
}

func TestBeginIsPartOfTheSetup(t *testing.T) {
	t.Parallel()
	n, s, a, b := startSetUpAhead(t)
	runSteps(t, a, "begin")
	runSteps(t, b, "begin")
	runSteps(t, a, "SELECT 1", "commit")
	s.expect(t, "begin", "SELECT 1", "commit", "!"+arithAbort+thenBegin)
	runSteps(t, b, "SELECT 2", "commit")
	s.expect(t, "SELECT 2", "commit", "!"+arithAbort+thenBegin)
	runSteps(t, a, "SELECT 3", "commit")
	s.expect(t, "SELECT 3", "commit", "!"+arithAbort+thenBegin)
	// A client that is its connection's only user needs only the BEGIN.
	runSteps(t, a, "SELECT 4", "commit", "SELECT 5", "commit")
	s.expect(t, "SELECT 4", "commit", "BEGIN TRANSACTION", "SELECT 5", "commit", "BEGIN TRANSACTION")
	// The extra commit starts a new client transaction. The transaction that the node began in advance
	// is now too old, so the node rolls it back and begins another.
	runSteps(t, a, "commit", "SELECT 6", "commit")
	s.expect(t, rollBackFirst+thenBegin, "SELECT 6", "commit", "BEGIN TRANSACTION")
	// Another client needs a reset first.
	runSteps(t, b, "SELECT 7", "commit")
	s.expect(t, "!"+rollBackFirst+"\n"+arithAbort+thenBegin, "SELECT 7", "commit", "!"+arithAbort+thenBegin)
	// A client in autocommit mode does not run in the transaction that was begun in advance.
	runSteps(t, n.connect(credentials()), "SELECT 8")
	s.expect(t, "!"+rollBackFirst, "SELECT 8")
}

// A setup batch resets the connection, which clears values such as @@ERROR. So the node sends no setup
// in advance if the last request may have left such a value, or if the client is known to read them.
func TestNoSetupAheadOverValues(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"EXEC p", "SELECT @@ROWCOUNT"} {
		n, s, a, _ := startSetUpAhead(t)
		runSteps(t, a, text)
		runSteps(t, n.connect(credentials()), "SELECT 1")
		s.mu.Lock()
		if after := s.got[slices.Index(s.got, text)+1:]; slices.Contains(after, "!"+arithAbort) {
			t.Errorf("after %s the server got %q", text, after)
		}
		s.mu.Unlock()
	}
}

// USE is not sent in advance: it could block, and delay a next client that needs another database.
// A BEGIN still is sent in advance.
func TestUseIsNotSentAhead(t *testing.T) {
	t.Parallel()
	const use = "USE [other]"
	s := new(setupServer)
	n := startNode(t, newServer(t, s.script()).Addr(), keepingTransactions(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	runSteps(t, a, use)
	runSteps(t, b, use)
	s.expect(t, use, "!"+use)
	for _, c := range []*tdstest.Client{a, b, a, b} {
		runSteps(t, c, "SELECT 1")
		s.expect(t, "!"+use, "SELECT 1")
	}
	runSteps(t, b, "begin", "SELECT 2", "commit")
	s.expect(t, "begin", "SELECT 2", "commit", "BEGIN TRANSACTION")
	runSteps(t, n.connect(credentials()), "SELECT 3")
	s.expect(t, "!"+rollBackFirst, "SELECT 3")
}

// A named transaction needs its own BEGIN.
func TestNamedTransactionTakesNoSpare(t *testing.T) {
	t.Parallel()
	_, s, a, _ := startSetUpAhead(t)
	runSteps(t, a, "begin", "SELECT 1", "commit", "SELECT 2", "commit")
	s.expect(t, "begin", "SELECT 1", "commit", "!"+arithAbort+thenBegin, "SELECT 2", "commit", "BEGIN TRANSACTION")
	runTransMgr(t, a, tds.TransMgr{Type: tds.TMCommit, BeginNext: true, NextName: "order"})
	runSteps(t, a, "SELECT 3")
	s.expect(t, rollBackFirst, "begin", "SELECT 3")
}

// A request never runs after a setup that has failed.
func TestSetupAheadFails(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		answer func(c *tdstest.ServerConn, reset []byte) error
		want   []string
	}{
		"an error": {func(c *tdstest.ServerConn, reset []byte) error {
			e := tds.ServerError{Number: 8645, Class: 17, Text: "no memory"}
			return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(reset, c.Version), c.Version))
		}, []string{"!" + arithAbort, "SELECT 2", "!" + arithAbort}},
		"no acknowledgement": {func(c *tdstest.ServerConn, _ []byte) error {
			return c.Reply(tds.Done{}.Append(nil, c.Version))
		}, []string{arithAbort, "SELECT 2"}}, // the request runs on a new connection
		"a closed connection": {func(c *tdstest.ServerConn, _ []byte) error {
			return c.Conn().Close()
		}, []string{arithAbort, "SELECT 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, s, a, b := startSetUpAhead(t)
			s.onNextSetup(tt.answer)
			runSteps(t, a, "SELECT 1")
			s.expect(t, "SELECT 1", "!"+arithAbort)
			query(t, b, "SELECT 2")
			s.expect(t, tt.want...)
		})
	}
}

// If a server does not announce the BEGIN of a setup batch, the request runs on another connection.
func TestBeginInSetupIsNotAnnounced(t *testing.T) {
	t.Parallel()
	_, s, a, b := startSetUpAhead(t)
	runSteps(t, b, "begin")
	runSteps(t, a, "EXEC p") // no setup is sent ahead after a procedure call
	s.expect(t, "EXEC p", saveAllValues)
	s.onNextSetup(func(c *tdstest.ServerConn, reset []byte) error { return c.Reply(tds.Done{}.Append(reset, c.Version)) })
	query(t, b, "SELECT 1")
	s.expect(t, "!"+arithAbort+thenBegin, arithAbort, "begin", "SELECT 1")
}

// A client can cancel while its connection's setup is still running.
func TestCancelBehindSetupAhead(t *testing.T) {
	t.Parallel()
	n, s, a, b := startSetUpAhead(t)
	s.onNextSetup(untilAttention)
	runSteps(t, a, "SELECT 1")
	s.expect(t, "SELECT 1", "!"+arithAbort)
	if err := b.Batch("SELECT 2", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the request reads the response", func() bool { return n.trips.get("setup") == 4 })
	if err := b.Attention(); err != nil {
		t.Fatal(err)
	}
	for acknowledged := false; !acknowledged; {
		r, err := b.Read()
		if err != nil {
			t.Fatal(err)
		}
		done, _ := r.Done()
		acknowledged = done.Status&tds.DoneAttention != 0
	}
	query(t, b, "EXEC p") // no setup is sent ahead after a procedure call, so queuing cannot change the expected batches
	s.expect(t, "!cleaning", arithAbort, "EXEC p", saveAllValues)
}

// With setups sent ahead, clients get the same results as on a dedicated connection.
func TestSetupAheadRandom(t *testing.T) { inVirtualTime(t, testSetupAheadRandom) }

func testSetupAheadRandom(t *testing.T) {
	const state = "SELECT CONCAT(@@ROWCOUNT, '|', @@TRANCOUNT, '|', @@OPTIONS, '|', @@LOCK_TIMEOUT, '|', DB_NAME(), '|', @@IDENTITY, '|', SESSION_CONTEXT(N'k'), '|', " +
		"(SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID), '|', (SELECT COUNT(*) FROM db.dbo.t%d))"
	changes := []string{
		"SET LOCK_TIMEOUT 500", "SET LOCK_TIMEOUT -1", "USE master", "USE db", "SET XACT_ABORT ON", "SET XACT_ABORT OFF",
		"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED",
		"EXEC sp_set_session_context N'k', N'%d' SELECT 1", "EXEC sp_set_session_context N'k', NULL SELECT 1",
	}
	for seed := range uint64(rounds(8)) {
		r := rand.New(rand.NewPCG(seed, 35))
		n, _, _ := startPrepared(t, 1+int(seed%2), withHold(time.Microsecond))
		_, other, _ := startPrepared(t, 1)
		var pairs [4][2]*tdstest.Client
		var history []string
		run := func(i int, text string) {
			text = strings.ReplaceAll(text, "%d", fmt.Sprint(i))
			history = append(history, fmt.Sprintf("%d: %.50s", i, text))
			if !strings.HasPrefix(text, "SELECT CONCAT") {
				runSteps(t, pairs[i][0], text)
				runSteps(t, pairs[i][1], text)
			} else if alone, shared := mustValueOrLost(t, pairs[i][0], text), mustValueOrLost(t, pairs[i][1], text); alone != shared {
				t.Fatalf("seed %d: %s alone, %s shared, after\n%s", seed, alone, shared, strings.Join(history, "\n"))
			}
		}
		for i := range pairs {
			pairs[i] = [2]*tdstest.Client{connectDirectly(t, other), n.connect(credentials())}
			run(i, "CREATE TABLE t%d (a int IDENTITY, b int)")
			run(i, changes[2*r.IntN(1+int(seed/2))])
			if seed >= 2 && r.IntN(5) > 0 {
				run(i, "begin")
			}
		}
		for range 60 {
			i := r.IntN(len(pairs))
			switch r.IntN(16) {
			case 0:
				run(i, changes[r.IntN(len(changes))])
			case 1, 2:
				run(i, "INSERT db.dbo.t%d (b) VALUES (1), (2)")
			default:
				text := state
				// Only client 0 reads earlier values, and only in autocommit mode, because no setup
				// is sent ahead for a client that has read them.
				if i > 0 || pairs[i][0].Transaction != 0 {
					text = strings.NewReplacer("@@ROWCOUNT", "0", "@@IDENTITY", "0").Replace(state)
				}
				run(i, text)
			}
			if pairs[i][0].Transaction != 0 {
				for _, c := range pairs[i] {
					runTransMgr(t, c, tds.TransMgr{Type: []tds.TransMgrType{tds.TMCommit, tds.TMRollback}[len(history)%2], BeginNext: true})
				}
			}
		}
	}
}
