package session

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	outOfMemory  = 701
	logonTrigger = 17892
	badLanguage  = 2740            // has class 16
	errorWait    = 5 * time.Second // the queue timeout of these tests
)

var errorClasses = map[int32]uint8{logonTrigger: 14, badLanguage: 16}

// errorRule returns the error with which to answer a message, or 0. text is the SQL of a batch, or the
// application name of a login.
type errorRule func(m tds.Message, text string) int32

// erring is a node in front of an emulator that answers some messages with errors.
type erring struct {
	*node
	t      *testing.T
	srv    *sandbox.Server
	rule   atomic.Pointer[errorRule]
	failed atomic.Int64
	events *lockedText // the bucket's log
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lockedText) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), s)
}

func startErring(t *testing.T, limit int, change ...func(*setup)) *erring {
	e, l := &erring{t: t, events: new(lockedText)}, testnet.Listen(t)
	var relays sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		relays.Wait()
	})
	e.node, e.srv, _ = startPrepared(t, limit, func(o *setup) {
		server := o.target.Address
		relays.Go(func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				relays.Go(func() { e.relay(c, testnet.Dial(t, server)) })
			}
		})
		o.target.Address = l.Addr().String()
		o.queue.Timeout = errorWait
		o.transaction.QueueTimeout = errorWait
		o.transaction.StoredCode = nil
		o.bucket = func(c *bucket.Config) {
			c.Log = slog.New(slog.NewTextHandler(e.events, nil))
		}
		for _, f := range change {
			f(o)
		}
	})
	e.log.to(e.events)
	e.node.srv.Routing.Load().Buckets["b1"].Metrics.Failures = roundtrip.NewFailures(e.node.srv.Log, func(roundtrip.Purpose) {})
	return e
}

func (e *erring) relay(node, server net.Conn) {
	var back sync.WaitGroup
	defer back.Wait()
	defer server.Close()
	back.Go(func() {
		_, _ = io.Copy(node, server)
		node.Close()
	})
	for v, size := tds.V74, tds.DefaultPacketSize; ; {
		m, err := tds.ReadMessage(node, nil, 1<<20)
		if err != nil {
			return
		}
		text, packets := "", tds.AppendMessage(nil, m.Type, m.Status&^tds.StatusEOM, 0, size, m.Payload)
		switch m.Type {
		case tds.PacketLogin7:
			login, _ := tds.DecodeLogin7(m.Payload)
			v, size, text = login.Version, login.PacketSize, login.AppName
		case tds.PacketSQLBatch:
			batch, _ := tds.DecodeSQLBatch(m.Payload, v)
			text = batch.Text
		}
		var number int32
		if rule := e.rule.Load(); rule != nil && m.Type != tds.PacketPreLogin && m.Type != tds.PacketAttention {
			number = (*rule)(m, text)
		}
		if number == 0 {
			_, _ = server.Write(packets)
			continue
		}
		e.failed.Add(1)
		failure := tds.ServerError{Number: number, State: 1, Class: cmp.Or(errorClasses[number], 17), Text: "Not now."}
		tokens := failure.Append(nil, v)
		_, _ = node.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tds.Done{Status: tds.DoneError}.Append(tokens, v)))
		if m.Type == tds.PacketLogin7 || number == logonTrigger {
			return
		}
	}
}

func (e *erring) fail(rule errorRule) { e.rule.Store(&rule) }
func (e *erring) recover()            { e.rule.Store(nil) }

func failLogins(number int32, app string) errorRule {
	return func(m tds.Message, text string) int32 {
		if m.Type == tds.PacketLogin7 && strings.Contains(text, app) {
			return number
		}
		return 0
	}
}

func failBatches(with string) errorRule {
	return func(m tds.Message, text string) int32 {
		if m.Type == tds.PacketSQLBatch && strings.Contains(text, with) {
			return outOfMemory
		}
		return 0
	}
}

// failBegins fails a BEGIN in either form.
func failBegins(m tds.Message, text string) int32 {
	if m.Type == tds.PacketTransMgr || strings.Contains(text, "BEGIN TRAN") {
		return outOfMemory
	}
	return 0
}

func (e *erring) closeBackends() {
	e.srv.KillAll()
	pause(2 * time.Second)
}

// client connects a client whose setup needs a query. Clients with different packet sizes share no connections.
func (e *erring) client(app string, packetSize int, options string) *tdstest.Client {
	cfg := credentials()
	cfg.Login.AppName, cfg.Login.PacketSize = app, packetSize
	c := e.connect(cfg)
	query(e.t, c, "SET DATEFIRST 3 "+options)
	return c
}

func (e *erring) clients(count int) (all []*tdstest.Client) {
	for range count {
		all = append(all, e.client("", 0, ""))
	}
	return all
}

const checkSetting = "IF @@DATEFIRST <> 3 RAISERROR('the setting is lost', 16, 1)"

// pending is a request whose response a goroutine awaits, without the deadline of test clients.
type pending struct {
	done    chan struct{}
	errors  []*tds.ServerError
	err     error
	elapsed time.Duration
}

func (e *erring) send(c *tdstest.Client, text string) *pending {
	p, sent := &pending{done: make(chan struct{})}, time.Now()
	sendBatch(e.t, c, text)
	go func() {
		defer close(p.done)
		var r tdstest.Response
		var timeout net.Error
		for r, p.err = c.Read(); p.err != nil && asTimeout(p.err, &timeout) && time.Since(sent) < time.Hour; {
			r, p.err = c.Read()
		}
		p.errors, p.elapsed = r.Errors(), time.Since(sent)
	}()
	return p
}

func (e *erring) expectSuccess(all ...*pending) {
	e.t.Helper()
	for _, p := range all {
		<-p.done
		if p.err != nil || len(p.errors) > 0 {
			e.t.Fatalf("after %v: %v, %v", p.elapsed, p.errors, p.err)
		}
	}
}

// expectError checks that p fails with a server's error, or with one of the node that names it.
func (e *erring) expectError(p *pending, number int32, after time.Duration) {
	e.t.Helper()
	<-p.done
	if p.err != nil || len(p.errors) == 0 || !strings.Contains(p.errors[0].Error(), fmt.Sprint(number)) || p.elapsed < after || p.elapsed > after+3*time.Second {
		e.t.Fatalf("after %v: %v, %v; want error %d after %v", p.elapsed, p.errors, p.err, number, after)
	}
}

func (e *erring) expectReported(number int32) {
	e.t.Helper()
	text := fmt.Sprint(number)
	if status := e.governor.Gauges.ServerError.Recent(time.Now()); !strings.Contains(status, text) || e.events.count("Not now.") == 0 {
		e.t.Errorf("status is %q, or the log lacks error %d", status, number)
	}
}

var serverFailures = map[string]struct {
	rule   errorRule
	number int32
}{
	"logon trigger":       {failLogins(logonTrigger, ""), logonTrigger},
	"login without room":  {failLogins(outOfMemory, ""), outOfMemory},
	"unknown login error": {failLogins(31999, ""), 31999},
	"settings":            {failBatches("SET DATEFIRST"), outOfMemory},
	"begin":               {failBegins, outOfMemory},
}

// However long the server fails for all, requests with ignores_errors wait, at a bounded rate of attempts.
func TestRequestsWaitOutServerErrors(t *testing.T) {
	for name, failure := range serverFailures {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 4)
			e.setIgnoresErrors(true)
			all := append(e.clients(2), e.client("other", 512, ""))
			e.closeBackends()
			e.fail(failure.rule)
			var requests []*pending
			for _, c := range all {
				mustBegin(t, c)
				requests = append(requests, e.send(c, checkSetting))
			}
			const outage = retry.Limit + 10*time.Second
			pause(outage)
			e.expectReported(failure.number)
			e.recover()
			e.expectSuccess(requests...)
			if took := requests[0].elapsed; took > outage+2*retry.MaxPause {
				t.Errorf("served after %v", took)
			}
			if got, most := e.failed.Load(), int64(len(requests))*int64(2*outage/retry.MaxPause); got > most {
				t.Errorf("%d attempts, want at most %d", got, most)
			}
		}))
	}
}

func TestRetriesOfManyClientsArePaced(t *testing.T) {
	for _, name := range []string{"logon trigger", "settings"} {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 4)
			all := e.clients(120)
			e.closeBackends()
			e.fail(serverFailures[name].rule)
			var requests []*pending
			for _, c := range all {
				requests = append(requests, e.send(c, checkSetting))
			}
			pause(time.Second)
			before := e.failed.Load()
			pause(2 * time.Second)
			if got, most := e.failed.Load()-before, int64(2*time.Second/retry.Interval)+1; got == 0 || got > most {
				t.Errorf("%d attempts, want at most %d", got, most)
			}
			e.recover()
			e.expectSuccess(requests...)
		}))
	}
}

func TestWaitAfterServerErrorsEndsAtTheQueueTimeout(t *testing.T) {
	for _, name := range []string{"logon trigger", "settings"} {
		t.Run(name, virtual(func(t *testing.T) {
			e, failure := startErring(t, 2), serverFailures[name]
			c := e.clients(1)[0]
			e.closeBackends()
			e.fail(failure.rule)
			e.expectError(e.send(c, "SELECT 1"), failure.number, errorWait)
			sendBatch(t, c, "SELECT 1")
			pause(time.Second)
			mustSucceed(t, c.Attention())
			eventually(t, "the cancel is acknowledged", func() bool {
				r, err := c.Read()
				mustSucceed(t, err)
				d, _ := r.Done()
				return d.Status&tds.DoneAttention != 0
			})
			e.recover()
			e.expectSuccess(e.send(c, checkSetting))
		}))
	}
}

func TestFinalLoginErrorsDisconnect(t *testing.T) {
	for _, number := range []int32{916, 942, 4060, 4064, 18452, 18456, 18470, 18486, 18487, 18488} {
		t.Run(fmt.Sprint(number), virtual(func(t *testing.T) {
			e := startErring(t, 2)
			e.setIgnoresErrors(true)
			c := e.clients(1)[0]
			e.closeBackends()
			refuse := failLogins(number, "")
			e.fail(func(m tds.Message, text string) int32 {
				if login, _ := tds.DecodeLogin7(m.Payload); m.Type == tds.PacketLogin7 && login.Database == "master" {
					return 18456 // the node cannot ask whether the database is recovering
				}
				return refuse(m, text)
			})
			mustBegin(t, c)
			var after time.Duration
			if number == 18456 { // the database may be in transition
				after = retry.SecondAttemptDelay
			}
			e.expectError(e.send(c, "SELECT 1"), number, after)
			expectClosed(t, c)
		}))
	}
}

// While a request waits after refused logins, a new login gets the server's own response, and an open connection
// serves every request that can use it.
func TestRefusedLoginsHoldUpNobodyElse(t *testing.T) {
	inVirtualTime(t, testRefusedLoginsHoldUpNobodyElse)
}

func testRefusedLoginsHoldUpNobodyElse(t *testing.T) {
	e := startErring(t, 3)
	stranded := e.client("other", 512, "")
	e.closeBackends()
	all := e.clients(10)
	e.fail(failLogins(logonTrigger, ""))
	waits := e.send(stranded, checkSetting)
	pause(2 * time.Second)
	var requests []*pending
	for _, c := range all {
		requests = append(requests, e.send(c, checkSetting))
	}
	e.expectSuccess(requests...)
	if slowest := slices.MaxFunc(requests, func(a, b *pending) int { return int(a.elapsed - b.elapsed) }); slowest.elapsed >= retry.Interval {
		t.Errorf("a request has waited %v for an open connection", slowest.elapsed)
	}
	cfg, began := credentials(), time.Now()
	cfg.Login.AppName, cfg.Login.PacketSize = "other", 512
	c := e.dial()
	if _ = c.Connect(cfg); !slices.Equal(errorNumbers(c.Login), []int32{logonTrigger}) || time.Since(began) >= retry.Interval {
		t.Errorf("a new login got %v after %v", errorNumbers(c.Login), time.Since(began))
	}
	e.recover()
	e.expectSuccess(waits)
}

func TestFailureOfOneClientHasALimit(t *testing.T) {
	for name, tc := range map[string]struct {
		rule   errorRule
		number int32
	}{
		"application name": {failLogins(logonTrigger, "other"), logonTrigger},
		"option":           {failBatches("LOCK_TIMEOUT"), outOfMemory},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			e := startErring(t, 2)
			e.setIgnoresErrors(true)
			bad, good := e.client("other", 512, "SET LOCK_TIMEOUT 7"), e.clients(2)
			e.closeBackends()
			e.fail(tc.rule)
			mustBegin(t, bad)
			stuck := e.send(bad, "CREATE TABLE t (a int)")
			for i := range int(retry.Limit/(3*time.Second)) + 1 {
				e.closeBackends() // so that the others log in too
				p := e.send(good[i%2], checkSetting)
				e.expectSuccess(p)
				if p.elapsed >= retry.Interval {
					t.Errorf("another client has waited %v", p.elapsed)
				}
				pause(time.Second)
				if i == 10 {
					e.expectHealthy()
				}
			}
			e.expectError(stuck, tc.number, retry.Limit)
		}))
	}
}

// A failed query does not cost a client the connection that has its state.
func TestSetupIsRepeatedOnAPinnedConnection(t *testing.T) {
	inVirtualTime(t, testSetupIsRepeatedOnAPinnedConnection)
}

func testSetupIsRepeatedOnAPinnedConnection(t *testing.T) {
	e := startErring(t, 2)
	e.setIgnoresErrors(true)
	c := e.client("", 0, "CREATE TABLE #t (a int)")
	mustBegin(t, c)
	e.fail(failBegins)
	p := e.send(c, "INSERT #t VALUES (1) IF @@TRANCOUNT <> 1 RAISERROR('wrong transaction', 16, 1)")
	pause(2 * errorWait)
	e.expectReported(outOfMemory)
	e.recover()
	e.expectSuccess(p)
}

func TestLostStateStillDisconnects(t *testing.T) { inVirtualTime(t, testLostStateStillDisconnects) }

func testLostStateStillDisconnects(t *testing.T) {
	e := startErring(t, 2)
	c := e.client("", 0, "CREATE TABLE #t (a int)")
	mustBegin(t, c)
	e.fail(func(m tds.Message, text string) int32 {
		e.srv.KillAll()
		return 0
	})
	if r, _ := c.Query("SELECT 1"); !slices.Equal(errorNumbers(r), []int32{int32(refusal.BackendLost)}) {
		t.Errorf("got %v", r.Errors())
	}
	expectClosed(t, c)
}

func TestRowCountIsRestoredAfterAServerError(t *testing.T) {
	inVirtualTime(t, testRowCountIsRestoredAfterAServerError)
}

func testRowCountIsRestoredAfterAServerError(t *testing.T) {
	e := startErring(t, 1)
	all := e.clients(2)
	query(t, all[0], "SELECT 1 UNION SELECT 2")
	query(t, all[1], "SELECT 1")
	e.fail(failBatches("DECLARE @n int"))
	p := e.send(all[0], "DECLARE @r int SET @r = @@ROWCOUNT IF @r <> 2 RAISERROR('wrong count', 16, 1) EXEC ('')")
	pause(time.Second)
	e.expectReported(outOfMemory)
	e.recover()
	e.expectSuccess(p)
}
