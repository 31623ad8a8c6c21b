package sandbox

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

const attentionAck = "[done(fd 020 fd 0)]"

func TestAttentionIdle(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	for range 2 {
		c.attention()
	}
	for range 2 {
		if got := sprint(c.readResponse()); got != attentionAck {
			t.Errorf("answer %s", got)
		}
	}
	if ts := c.batch("select 1"); find(ts, tds.TokenRow) == nil {
		t.Errorf("after it: %v", ts)
	}
}

func TestAttentionRunning(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	for round := range 3 {
		c.sendBatch("wait", 0)
		waitFor(t, "the request runs", func() bool { return s.Stats().Requests == 2*round+1 })
		c.attention()
		// The response precedes the attention acknowledgement, in a separate message.
		if got := sprint(c.readResponse()); got != "[done(fd 002 fd 0)]" {
			t.Errorf("response %s", got)
		}
		if got := sprint(c.readResponse()); got != attentionAck {
			t.Errorf("acknowledgement %s", got)
		}
		if ts := c.batch("select 1"); find(ts, tds.TokenRow) == nil {
			t.Errorf("after it: %v", ts)
		}
	}
	if n := s.Stats().Attentions; n != 3 {
		t.Errorf("%d attentions", n)
	}
}

func TestAttentionInRPC(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	b := tds.AppendAllHeaders(nil, 0, c.version)
	p := nvType
	b = append(b, rpc("", tds.ProcExecuteSQL, param("", p, "wait"))...)
	c.send(tds.PacketRPC, 0, b)
	c.attention()
	if got := sprint(c.readResponse()); got != "[done(fd 002 fd 0)]" {
		t.Errorf("response %s", got)
	}
	if got := sprint(c.readResponse()); got != attentionAck {
		t.Errorf("acknowledgement %s", got)
	}
}

func TestAttentionRollsBackUnderXactAbort(t *testing.T) {
	for _, tc := range []struct {
		version                tds.Version
		option, response, left string
	}{
		{tds.V74, "ON", "ENV:10 DONE:2/fd/0", "[0 0]"},
		{tds.V71, "ON", "DONE:2/fd/0", "[0 0]"},
		{tds.V74, "OFF", "DONE:2/fd/0", "[2 1]"},
	} {
		c := connect(t, start(t, Options{}), tds.Login7{Version: tc.version})
		c.batch("CREATE TABLE t (n int) SET XACT_ABORT " + tc.option)
		c.batch("BEGIN TRAN BEGIN TRAN INSERT t VALUES (1)")
		c.attention() // between requests, it has no effect
		c.readResponse()
		c.sendBatch("WAITFOR DELAY '01:00:00'", 0)
		c.attention()
		response := formatResponse(c.readResponse())
		c.readResponse()
		if left := formatRows(c.batch("SELECT @@TRANCOUNT, COUNT(*) FROM t")); response != tc.response || left != tc.left {
			t.Errorf("%+v: the response is %s, and @@TRANCOUNT and the rows are %s", tc, response, left)
		}
	}
}

// An attention during a result set ends it at a row boundary.
func TestAttentionMidResult(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	c.sendBatch("stream", 0)
	first, err := readPacket(c)
	if err != nil {
		t.Fatal(err)
	}
	payload := append([]byte(nil), first.payload...)
	c.attention()
	rest := c.recv()
	ts := parse(t, append(payload, rest.Payload...), c.version)
	last := ts[len(ts)-1]
	if last.done.Status != tds.DoneError || ts[len(ts)-2].row == nil {
		t.Errorf("response ends in %v", ts[len(ts)-2:])
	}
	if got := sprint(c.readResponse()); got != attentionAck {
		t.Errorf("acknowledgement %s", got)
	}
}

// A withdrawn request gets a response, but no attention acknowledgement.
func TestRequestTakenBack(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	text := tds.SQLBatch{Text: "wait"}.Append(nil, c.version)
	c.send(tds.PacketSQLBatch, tds.StatusIgnore, text)
	if got := sprint(c.readResponse()); got != "[done(fd 002 fd 0)]" {
		t.Errorf("response %s", got)
	}
	if n := s.Stats().Requests; n != 0 {
		t.Errorf("%d requests ran", n)
	}
	if ts := c.batch("select 1"); find(ts, tds.TokenRow) == nil {
		t.Errorf("after it: %v", ts)
	}
}

// Requests that arrive while one runs wait for their turn.
func TestPipelinedRequests(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	c.sendBatch("rows 20000", 0)
	c.sendBatch("select 1", 0)
	c.sendBatch("select 2", 0)
	if ts := c.readResponse(); len(ts) != 20002 {
		t.Errorf("%d tokens", len(ts))
	}
	for want := range int64(2) {
		if ts := c.readResponse(); ts[1].row[0] != want+1 {
			t.Errorf("tokens %v", ts)
		}
	}
}

func TestRequestCompletesAsItsAttentionArrives(t *testing.T) {
	arrived, answered := make(chan struct{}), make(chan struct{})
	s := start(t, Options{RowLocks: true, OnAttention: func(int) {
		close(arrived)
		<-answered
	}})
	holder, c := connect(t, s, tds.Login7{Version: tds.V71}), connect(t, s, tds.Login7{})
	holder.batch("CREATE TABLE t (n int) INSERT t VALUES (1) BEGIN TRAN SELECT n FROM t WITH (XLOCK)")
	c.sendBatch("SELECT n FROM t", 0)
	c.attention()
	<-arrived
	holder.batch("COMMIT")
	if ts := c.readResponse(); find(ts, tds.TokenRow) == nil {
		t.Errorf("response %v", ts)
	}
	close(answered)
	if got := sprint(c.readResponse()); got != attentionAck {
		t.Errorf("acknowledgement %s", got)
	}
}
