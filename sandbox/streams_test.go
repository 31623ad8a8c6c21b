package sandbox

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// connectMARS logs in with MARS and returns a function that opens streams. All streams
// share the client's transaction.
func connectMARS(t *testing.T, s *Server, e tds.Encryption) (login *client, open func() *client) {
	t.Helper()
	c := dial(t, s)
	p := tds.PreLogin{Encryption: e, Instance: []byte{0}, MARS: 1}
	p.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
	c.send(tds.PacketPreLogin, 0, p.Append(nil))
	answer, err := tds.DecodePreLogin(c.recv().Payload)
	if err != nil || answer.MARS != 1 {
		t.Fatalf("%+v, %v", answer, err)
	}
	if e == tds.EncryptOn {
		c.conn = c.wrapTLS()
	}
	if find(c.login(tds.Login7{UserName: "sa"}), tds.TokenLoginAck) == nil {
		t.Fatal("no login")
	}
	m := smp.New(c.conn, smp.Client, 0)
	t.Cleanup(func() { _ = m.Close() })
	return c, func() *client {
		t.Helper()
		session, err := m.Open()
		if err != nil {
			t.Fatal(err)
		}
		return &client{t: t, raw: c.raw, conn: session, version: c.version, size: c.size}
	}
}

// value returns the single value in a response.
func value(t *testing.T, ts []token) tsql.Value {
	t.Helper()
	for _, tk := range ts {
		if tk.row != nil {
			return tk.row[0]
		}
	}
	t.Fatalf("no row in %v", ts)
	return nil
}

func TestStreamsShareTheirLogin(t *testing.T) {
	for _, e := range []tds.Encryption{tds.EncryptNotSupported, tds.EncryptOn} {
		t.Run(fmt.Sprint("encryption ", e), func(t *testing.T) {
			s := start(t, Options{})
			_, open := connectMARS(t, s, e)
			a, b := open(), open()
			a.batch("CREATE TABLE #shared (n int) SET DATEFIRST 3")
			a.batch("BEGIN TRAN")
			if a.tran == 0 {
				t.Fatal("no transaction")
			}
			if tk := find(b.batch("INSERT #shared VALUES (1)"), tds.TokenError); tk == nil || tk.msg.Number != 3989 {
				t.Errorf("a request outside of the open transaction: %v", tk)
			}
			b.tran = a.tran
			b.batch("INSERT #shared VALUES (1), (2)")
			if got := value(t, a.batch("SELECT COUNT(*) * 10 + @@DATEFIRST FROM #shared")); fmt.Sprint(got) != "23" {
				t.Errorf("the first stream sees %v", got)
			}
			b.batch("ROLLBACK")
			a.tran = 0
			if got := value(t, a.batch("SELECT COUNT(*) FROM #shared")); fmt.Sprint(got) != "0" {
				t.Errorf("after the rollback there are %v rows", got)
			}
			if got := s.Stats(); got.Sessions != 1 {
				t.Errorf("%d sessions", got.Sessions)
			}
		})
	}
}

// A response that is longer than all windows and buffers does not keep another
// stream from being served, whatever the client reads first.
func TestStreamsAreReadInAnyOrder(t *testing.T) {
	s := start(t, Options{})
	_, open := connectMARS(t, s, tds.EncryptNotSupported)
	rows, other := open(), open()
	other.batch("CREATE TABLE #t (n int, s char(2000)) INSERT #t VALUES (1, 'x')")
	for range 12 {
		other.batch("INSERT #t SELECT n, s FROM #t")
	}
	rows.sendBatch("SELECT n, s FROM #t", 0)
	if h, _, err := tds.NewPacketReader(rows.conn, rows.size).Next(); err != nil || h.EOM() {
		t.Fatal(h, err)
	}
	if got := value(t, other.batch("SELECT COUNT(*) FROM #t")); fmt.Sprint(got) != "4096" {
		t.Fatal(got)
	}
	if m := rows.recv(); len(m.Payload) < 4096*2000 {
		t.Errorf("of the rest %d bytes have come", len(m.Payload))
	}
}

func TestAttentionMeetsItsStream(t *testing.T) {
	s := start(t, Options{})
	_, open := connectMARS(t, s, tds.EncryptNotSupported)
	running, waiting, third := open(), open(), open()
	running.sendBatch("WAITFOR DELAY '00:01:00'", 0)
	waitFor(t, "the first runs", func() bool { return s.Stats().Requests == 1 })
	waiting.sendBatch("SELECT 1", 0)
	third.sendBatch("SELECT 3", 0)
	waitFor(t, "requests have come", func() bool { return s.Stats().Requests == 3 })
	for _, c := range []*client{waiting, running} {
		c.attention()
		if tk := find(c.readResponse(), tds.TokenDone); tk == nil || tk.done.Status&tds.DoneError == 0 {
			t.Fatalf("the request was not cancelled: %v", tk)
		}
		if tk := find(c.readResponse(), tds.TokenDone); tk == nil || tk.done.Status&tds.DoneAttention == 0 {
			t.Fatalf("the attention was not acknowledged: %v", tk)
		}
	}
	if got := value(t, third.readResponse()); fmt.Sprint(got) != "3" {
		t.Error(got)
	}
}

// While a client sends bulk rows on one stream, it can run a query on another.
func TestBulkLoadBesideAnotherStream(t *testing.T) {
	s := start(t, Options{})
	_, open := connectMARS(t, s, tds.EncryptNotSupported)
	load, other := open(), open()
	load.batch("CREATE TABLE #b (a int)")
	load.batch("INSERT BULK #b (a int)")
	data := tds.AppendColMetadata(nil, []tds.Column{{Name: "a", Type: intType}}, load.version)
	for i := range 2000 {
		data = append(data, byte(tds.TokenRow))
		data, _ = appendValue(data, &intType, int64(i))
	}
	packets := tds.AppendMessage(nil, tds.PacketBulkLoad, 0, 0, load.size, tds.Done{}.Append(data, load.version))
	if _, err := load.conn.Write(packets[:load.size]); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the load has begun", func() bool { return s.Stats().Requests == 3 })
	if got := value(t, other.batch("SELECT COUNT(*) FROM #b")); fmt.Sprint(got) != "0" {
		t.Errorf("%v rows before the load's end", got)
	}
	if _, err := load.conn.Write(packets[load.size:]); err != nil {
		t.Fatal(err)
	}
	load.readResponse()
	if got := value(t, other.batch("SELECT COUNT(*) FROM #b")); fmt.Sprint(got) != "2000" {
		t.Errorf("%v rows", got)
	}
}

func TestKillEndsAllStreams(t *testing.T) {
	for _, busy := range []bool{false, true} {
		s := start(t, Options{})
		_, open := connectMARS(t, s, tds.EncryptNotSupported)
		one, other := open(), open()
		other.batch("SELECT 1")
		if busy {
			one.sendBatch("WAITFOR DELAY '00:01:00'", 0)
			waitFor(t, "the request has come", func() bool { return s.Stats().Requests == 2 })
		}
		if s.KillAll() != 1 {
			t.Fatal("there is not one session")
		}
		if busy {
			if tk := find(one.readResponse(), tds.TokenError); tk == nil || tk.msg.Number != 596 {
				t.Errorf("the running request got %v", tk)
			}
		}
		other.expectEOF()
	}
}

func TestWhoBreaksTheRulesOfStreams(t *testing.T) {
	s := start(t, Options{})
	c, _ := connectMARS(t, s, tds.EncryptNotSupported)
	c.sendBatch("SELECT 1", 0) // sent without a MARS frame
	waitFor(t, "the connection is closed", func() bool { return s.Sessions() == 0 })
}

func TestMARSCanBeOff(t *testing.T) {
	s := start(t, Options{NoMARS: true})
	c := dial(t, s)
	p := tds.PreLogin{Encryption: tds.EncryptNotSupported, MARS: 1}
	p.Set(tds.OptVersion, tds.OptEncryption, tds.OptMARS)
	c.send(tds.PacketPreLogin, 0, p.Append(nil))
	if answer, err := tds.DecodePreLogin(c.recv().Payload); err != nil || answer.MARS != 0 {
		t.Fatalf("%+v, %v", answer, err)
	}
	c.login(tds.Login7{UserName: "sa"})
	if got := value(t, c.batch("SELECT 1")); fmt.Sprint(got) != "1" {
		t.Error(got)
	}
}
