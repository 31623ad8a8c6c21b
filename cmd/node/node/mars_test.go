package node_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

func login(database string) tds.Login7 {
	return tds.Login7{Version: tds.V74, UserName: nodetest.User, Password: nodetest.Password, Database: database}
}

// preloginWithMARS sends a node a PRELOGIN that requests MARS.
func preloginWithMARS(t *testing.T, n *nodetest.Node) (*tdstest.Client, tds.PreLogin) {
	t.Helper()
	c := n.Dial(t)
	ask := tds.PreLogin{Encryption: tds.EncryptNotSupported, MARS: 1}
	ask.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
	answer, err := c.PreLogin(ask)
	if err != nil {
		t.Fatal(err)
	}
	return c, answer
}

// loginWithMARS logs in with MARS, and returns a function that opens streams.
func loginWithMARS(t *testing.T, n *nodetest.Node, database string) (open func() *tdstest.Client) {
	t.Helper()
	return recoverWithMARS(t, n, database, nil)
}

// recoverWithMARS is like loginWithMARS, but for a client with session recovery.
func recoverWithMARS(t *testing.T, n *nodetest.Node, database string, session *tdstest.Recovery) (open func() *tdstest.Client) {
	t.Helper()
	c, answer := preloginWithMARS(t, n)
	if answer.MARS != 1 {
		t.Fatalf("%+v", answer)
	}
	c.Recovery = session
	r, err := c.SendLogin(login(database))
	if err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	m := smp.New(c.Conn(), smp.Client, 0)
	t.Cleanup(func() { _ = m.Close() })
	return func() *tdstest.Client {
		t.Helper()
		stream, err := m.Open()
		if err != nil {
			t.Fatal(err)
		}
		c := tdstest.NewClient(stream)
		c.Recovery = session
		return c
	}
}

func run(t *testing.T, c *tdstest.Client, text string) tdstest.Response {
	t.Helper()
	r, err := c.Query(text)
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r
}

// queryInt runs a query that returns a single int, and returns that value as text.
func queryInt(t *testing.T, c *tdstest.Client, text string) string {
	t.Helper()
	got, err := tds.Texts(run(t, c, text).Message.Payload, tds.V74, false)
	if err != nil || len(got) != 1 {
		t.Fatalf("%s: %v, %v", text, got, err)
	}
	return got[0]
}

// bothPoolings runs a test in each pooling mode, with the given memory, in MiB, for buffering unread results.
func bothPoolings(t *testing.T, memory int, test func(t *testing.T, n *nodetest.Node, s *sandbox.Server)) {
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			// The server does not need to support MARS.
			s := nodetest.Server(t, sandbox.Options{NoMARS: true})
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))
			c.Proxy.Pooling, c.Proxy.MARSMemory = mode, memory
			withoutCatalog(c)
			test(t, nodetest.Start(t, c), s)
		})
	}
}

// withoutCatalog disables catalog queries, which would disturb tests that count the server's sessions.
func withoutCatalog(c *configs.Config) { c.Pool.Procedures = configs.ProceduresTrust }

// createLargeTable makes a table of 4096 rows of 2000 characters.
func createLargeTable(t *testing.T, c *tdstest.Client, table string) {
	t.Helper()
	run(t, c, fmt.Sprintf("CREATE TABLE %s (n int, s char(2000)) INSERT %s VALUES (1, 'x')", table, table))
	for range 12 {
		run(t, c, fmt.Sprintf("INSERT %s SELECT n, s FROM %s", table, table))
	}
}

// begin sends a query and reads the first packet of its response.
func begin(t *testing.T, c *tdstest.Client, text string) {
	t.Helper()
	if err := c.Batch(text, 0); err != nil {
		t.Fatal(err)
	}
	if size, last, err := readPacketSize(c); err != nil || last {
		t.Fatalf("a packet of %d bytes, the last one: %v, %v", size, last, err)
	}
}

// readPacketSize reads one packet and returns the size of its payload.
func readPacketSize(c *tdstest.Client) (size int, last bool, err error) {
	var head [tds.HeaderSize]byte
	if _, err := io.ReadFull(c.Conn(), head[:]); err != nil {
		return 0, false, err
	}
	h, err := tds.ParseHeader(head[:])
	if err != nil {
		return 0, false, err
	}
	n, err := io.CopyN(io.Discard, c.Conn(), int64(h.Length-tds.HeaderSize))
	return int(n), h.EOM(), err
}

// finish reads the rest of a response whose first packet the function begin has read.
func finish(t *testing.T, c *tdstest.Client) (size int) {
	t.Helper()
	for {
		n, last, err := readPacketSize(c)
		if err != nil {
			t.Error(err)
			return size
		}
		if size += n; last {
			return size
		}
	}
}

func TestStreamsOfAClientAreOneSession(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 256, func(t *testing.T, n *nodetest.Node, s *sandbox.Server) {
		open := loginWithMARS(t, n, "app1")
		a, b := open(), open()
		createLargeTable(t, a, "big")
		begin(t, a, "SELECT n, s FROM big")
		run(t, b, "CREATE TABLE #mine (n int) SET DATEFIRST 3")
		run(t, b, "BEGIN TRAN")
		run(t, b, "INSERT #mine VALUES (7)")
		c := open()
		c.Transaction = b.Transaction
		if got := queryInt(t, c, "SELECT n * 10 + @@DATEFIRST FROM #mine"); got != "73" {
			t.Errorf("another stream sees %s", got)
		}
		run(t, c, "ROLLBACK")
		b.Transaction = 0
		if got := queryInt(t, b, "SELECT COUNT(*) FROM #mine"); got != "0" {
			t.Errorf("%s rows after the rollback", got)
		}
		if got := finish(t, a); got < 4095*2000 {
			t.Errorf("of the first response %d bytes have come", got)
		}
		if got := s.Stats().Sessions; got != 1 {
			t.Errorf("%d sessions at the server", got)
		}
	})
}

// In transaction pooling, a MARS client keeps no backend between requests.
func TestClientsWithMARSShareABackend(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
	c.Proxy.Pooling, c.Proxy.MARSMemory = configs.PoolingTransaction, 256
	n := nodetest.Start(t, c)
	var all sync.WaitGroup
	for range 5 {
		open := loginWithMARS(t, n, "app1")
		for range 4 {
			stream := open()
			all.Go(func() {
				for range 20 {
					if r, err := stream.Query("SELECT 1"); err != nil || r.Err() != nil {
						t.Error(err, r.Err())
						return
					}
				}
			})
		}
	}
	all.Wait()
	if got := s.Stats().PeakSessions; got != 1 {
		t.Errorf("%d sessions at the server", got)
	}
}

func TestAttentionMeetsItsStream(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 256, func(t *testing.T, n *nodetest.Node, s *sandbox.Server) {
		open := loginWithMARS(t, n, "app1")
		running, waiting, third := open(), open(), open()
		run(t, third, "SELECT 0")
		before := s.Stats().Requests
		send := func(c *tdstest.Client, text string) {
			t.Helper()
			if err := c.Batch(text, 0); err != nil {
				t.Fatal(err)
			}
		}
		send(running, "WAITFOR DELAY '00:01:00'")
		nodetest.Eventually(t, "it runs", func() bool { return s.Stats().Requests > before })
		send(waiting, "SET DATEFIRST 3") // this request has to wait
		send(third, "SELECT 3")
		for _, c := range []*tdstest.Client{waiting, running} {
			if err := c.Attention(); err != nil {
				t.Fatal(err)
			}
			for acknowledged := false; !acknowledged; {
				r, err := c.Read()
				if err != nil || len(r.Tokens) == 0 {
					t.Fatal(r, err)
				}
				d, ok := r.Done()
				acknowledged = ok && d.Status&tds.DoneAttention != 0
				if ok && !acknowledged && d.Status&tds.DoneError == 0 {
					t.Errorf("a request was not cancelled: %+v", d)
				}
			}
		}
		if r, err := third.Read(); err != nil || r.Err() != nil {
			t.Error(err, r.Err())
		}
		if got := queryInt(t, running, "SELECT 5"); got != "5" {
			t.Error(got)
		}
	})
}

// If a result exceeds the buffer, only the request that would have to wait for it fails.
func TestResultsThatNobodyReadsAreBounded(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 4, func(t *testing.T, n *nodetest.Node, _ *sandbox.Server) {
		open := loginWithMARS(t, n, "app1")
		a, b := open(), open()
		createLargeTable(t, a, "big")
		begin(t, a, "SELECT n, s FROM big")
		r, err := b.Query("SET DATEFIRST 3")
		if e := (*tds.ServerError)(nil); err != nil || !errors.As(r.Err(), &e) || e.Number != int32(refusal.UnreadResults) {
			t.Fatalf("%v, %v", err, r.Err())
		}
		if got := finish(t, a); got < 4095*2000 {
			t.Errorf("of the first response %d bytes have come", got)
		}
		if got := queryInt(t, b, "SELECT 1"); got != "1" {
			t.Error(got)
		}
	})
}

func TestReportForeseesUnreadResults(t *testing.T) {
	t.Parallel()
	for memory, refused := range map[int]bool{4: true, 256: false} {
		c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{NoMARS: true}), 2, "app1"))
		c.Proxy.Pooling, c.Proxy.MARSMemory = configs.PoolingObserve, memory
		n := nodetest.Start(t, c)
		open := loginWithMARS(t, n, "app1")
		a, b := open(), open()
		createLargeTable(t, a, "big")
		begin(t, a, "SELECT n, s FROM big")
		if r, err := b.Query("SET DATEFIRST 3"); err != nil || (r.Err() != nil) != refused {
			t.Fatalf("%d MiB: %v, %v", memory, err, r.Err())
		}
		finish(t, a)
		if text := new(fetchReport(t, n, "")).Text(); strings.Contains(text, "Raise proxy.mars_memory") != refused {
			t.Errorf("%d MiB: %s", memory, text)
		}
	}
}

func TestDrainingWaitsForResultsToBeRead(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 256, func(t *testing.T, n *nodetest.Node, _ *sandbox.Server) {
		open := loginWithMARS(t, n, "app1")
		a, b := open(), open()
		createLargeTable(t, a, "big")
		begin(t, a, "SELECT n, s FROM big")
		run(t, b, "SELECT 1")
		n.Status().Sessions.Drain()
		if got := finish(t, a); got < 4095*2000 {
			t.Errorf("of the first response %d bytes have come", got)
		}
		nodetest.Eventually(t, "the client is let go", func() bool { return n.Clients() == 0 })
	})
}

func TestMARSCanBeDeclined(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 0, func(t *testing.T, n *nodetest.Node, _ *sandbox.Server) {
		c, answer := preloginWithMARS(t, n)
		if answer.MARS != 0 {
			t.Fatal("MARS is promised")
		}
		r, err := c.SendLogin(login("app1"))
		if err != nil || r.Err() != nil || !slices.ContainsFunc(r.Infos(), func(e *tds.ServerError) bool { return strings.Contains(e.Text, "MARS") }) {
			t.Fatalf("%v, %v: %v", err, r.Err(), r.Infos())
		}
		run(t, c, "SELECT 1")
	})
}

func TestWhoBreaksTheRulesOfMARSIsHungUpOn(t *testing.T) {
	t.Parallel()
	bothPoolings(t, 256, func(t *testing.T, n *nodetest.Node, _ *sandbox.Server) {
		c, _ := preloginWithMARS(t, n)
		if r, err := c.SendLogin(login("app1")); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		if _, err := c.Conn().Write(smp.Header{Flag: smp.Fin, Session: 9, Length: smp.HeaderSize}.Append(nil)); err != nil {
			t.Fatal(err)
		}
		if r, err := c.Read(); err == nil {
			t.Fatalf("the client got %+v", r)
		}
		nodetest.Eventually(t, "the log says why", func() bool { return strings.Contains(n.Log.String(), "session 9, which is not open") })
	})
}
