package session

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// logBuffer is a log buffer that is safe for concurrent reads and writes.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Split(strings.TrimSpace(l.b.String()), "\n")
}

// captureLog makes a node log at info level, with the given sampling rate (one client in N).
func (n *node) captureLog(sample int, slow time.Duration) *logBuffer {
	l := &logBuffer{}
	n.log.to(l)
	r := *n.srv.Routing.Load()
	r.ClientSample, r.ClientSlow = sample, slow
	n.srv.Routing.Store(&r)
	return l
}

func logField(t *testing.T, line, name string) string {
	t.Helper()
	_, rest, ok := strings.Cut(line, " "+name+"=")
	if !ok {
		t.Fatalf("%s is not in %s", name, line)
	}
	v, _, _ := strings.Cut(rest, " ")
	return v
}

// The log line of a disconnected client shows how its time was spent.
func TestClientLine(t *testing.T) {
	t.Parallel()
	for _, pooling := range []string{"session", "transaction"} {
		t.Run(pooling, virtual(func(t *testing.T) {
			s := &txServer{slow: untilAttention}
			n := startNode(t, newServer(t, s.script(), s.script(), s.script()).Addr(), func(o *setup) {
				if o.limit = 1; pooling == "transaction" {
					o.transaction = transactionSettings()
				}
			})
			log := n.captureLog(1, 0)
			holder := n.connect(credentials())
			r, err := holder.Query(beginOnServer)
			if err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			waiter := n.dial()
			served := make(chan error, 1)
			go func() {
				err := waiter.Connect(credentials())
				if err == nil {
					_, err = waiter.Query("SELECT 1")
				}
				served <- err
			}()
			eventually(t, "one waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
			testwait.Pause(t.Context(), 20*time.Millisecond)
			_ = holder.Close()
			if err := <-served; err != nil {
				t.Fatal(err)
			}
			_ = waiter.Close()
			n.awaitNoClients()
			lines := log.lines()
			if len(lines) != 2 {
				t.Fatalf("%d lines: %q", len(lines), lines)
			}
			first, second := lines[0], lines[1]
			if logField(t, first, "waits") != "0" { // the sessions end concurrently, so either may be logged first
				first, second = second, first
			}
			for line, want := range map[string][]string{
				first:  {"client_left", "1", "0s", "0", "u", "b1"},
				second: {"client_left", "1", "", "1", "u", "b1"},
			} {
				for i, name := range []string{"reason", "requests", "queued", "waits", "user", "bucket"} {
					if got := logField(t, line, name); got != want[i] && want[i] != "" {
						t.Errorf("%s is %s, want %s, in %s", name, got, want[i], line)
					}
				}
				for _, name := range []string{"bytes_in", "bytes_out", "lasted"} {
					if got := logField(t, line, name); got == "0" || got == "0s" {
						t.Errorf("%s is %s in %s", name, got, line)
					}
				}
			}
			if q, err := time.ParseDuration(logField(t, second, "queued")); err != nil || q < 20*time.Millisecond || q > testwait.Timeout {
				t.Errorf("queued for %v, %v", q, err)
			}
			if d, err := time.ParseDuration(logField(t, first, "in_transaction")); err != nil || d < 20*time.Millisecond {
				t.Errorf("in a transaction for %v, %v", d, err)
			}
		}))
	}
}

// The idle time until a rollback by the node counts as time in a transaction. The time after it does not.
func TestClientLineAfterARollback(t *testing.T) {
	t.Parallel()
	for _, pooling := range []string{"session", "transaction"} {
		t.Run(pooling, virtual(func(t *testing.T) {
			s := &txServer{}
			n := startNode(t, newServer(t, s.script(), s.script()).Addr(), func(o *setup) {
				if pooling == "transaction" {
					o.transaction = transactionSettings()
				}
			})
			log := n.captureLog(1, 0)
			holder := n.connect(credentials())
			if r, err := holder.Query(beginOnServer); err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			testwait.Pause(t.Context(), 3*time.Second)
			if killed := n.srv.TerminateAll(func(Info) bool { return true }); killed != 1 {
				t.Fatalf("%d clients were killed", killed)
			}
			testwait.Pause(t.Context(), 2*time.Second)
			_ = holder.Close()
			n.awaitNoClients()
			lines := log.lines()
			for name, want := range map[string]string{"in_transaction": "3s", "idle": "5s"} {
				if got := logField(t, lines[len(lines)-1], name); got != want {
					t.Errorf("%s is %s, want %s, in %q", name, got, want, lines)
				}
			}
		}))
	}
}

// A client that the node disconnects after a response is logged with the cause.
func TestClientLineAfterAnUnusableBackend(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ pooling, text, cause string }{
		{"transaction", "EXEC p", "session state probe failed"},
		{"transaction", "SELECT twice", "cannot be used"},
		{"session", "SELECT twice", "cannot be used"},
	} {
		t.Run(tc.pooling+"/"+tc.text, func(t *testing.T) {
			srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, got string) error {
				switch got {
				case "SELECT @@TRANCOUNT":
					return io.EOF // the server closes the connection
				case "SELECT twice":
					done := replyPackets(tds.Done{}.Append(nil, c.Version))
					return tdstest.SendRaw(append(done, done...))(c)
				}
				return answerAll(c, m, got)
			}))
			n := startNode(t, srv.Addr(), func(o *setup) {
				if tc.pooling == "transaction" {
					transactionPooled(1)(o)
					o.transaction.Transactions = AskAlways
				}
			})
			log, c := n.captureLog(1, 0), n.connect(credentials())
			query(t, c, tc.text)
			expectClosed(t, c)
			n.awaitNoClients()
			lines := log.lines()
			if line := lines[len(lines)-1]; logField(t, line, "reason") != "backend_lost" || !strings.Contains(line, tc.cause) {
				t.Errorf("the log says %s", line)
			}
		})
	}
}

// Clients are logged at the sample rate, and always if they failed or waited long.
func TestClientSample(t *testing.T) {
	t.Parallel()
	var out logBuffer
	s := newSampledSession(t, &out, 3, time.Second)
	for range 9 {
		s.logEnd(nil)
	}
	if n := len(out.lines()); n != 3 {
		t.Errorf("%d of 9 are logged, not each third", n)
	}
	var rest logBuffer
	s = newSampledSession(t, &rest, 0, time.Second)
	s.logEnd(nil)
	s.logEnd(errors.New("torn"))
	s.conn.Usage.BeginWait(nil)
	s.conn.Usage.EndWait(bucket.Grant{Lease: &bucket.Lease{Waited: time.Second}}, time.Now().Add(2*time.Second))
	s.logEnd(nil)
	if l := rest.lines(); len(l) != 2 || !strings.Contains(l[0], "err=torn") || !strings.Contains(l[1], "longest_wait=1s") {
		t.Errorf("without a sample: %q", l)
	}
}

func newSampledSession(t *testing.T, out io.Writer, sample int, slow time.Duration) *Session {
	t.Helper()
	c, _ := tdstest.Pair(t)
	srv := &Server{Log: slog.New(slog.NewTextHandler(out, nil)), Metrics: new(Metrics)}
	srv.Routing.Store(&Routing{ClientSample: sample, ClientSlow: slow})
	s := &Session{srv: srv}
	s.conn = client.New(srv.clientHost(), &s.owner, c)
	s.conn.Route(&client.Bucket{ID: "b1"})
	return s
}

// Logging allocates nothing for a client that is not sampled.
func TestUnsampledClientsCostNothing(t *testing.T) {
	s := newSampledSession(t, io.Discard, 1<<30, time.Hour)
	if n := testing.AllocsPerRun(100, func() { s.logEnd(nil) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// A wait that the client abandons is still logged, with its cause.
func TestAWaitThatTheClientBreaksOff(t *testing.T) {
	t.Parallel()
	for _, pooling := range []string{"session", "transaction"} {
		for _, opening := range []bool{false, true} {
			var dialing sync.WaitGroup
			tx := &txServer{slow: untilAttention}
			server := newServer(t, tx.script(), tx.script(), tx.script()).Addr()
			if opening { // the server does not respond
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				server = l.Addr().String()
			}
			n := startNode(t, server, func(o *setup) {
				if o.limit = 1; pooling == "transaction" {
					o.transaction = transactionSettings()
				}
			})
			log := n.captureLog(0, 20*time.Millisecond)
			if !opening {
				holder := n.connect(credentials())
				if r, err := holder.Query(beginOnServer); err != nil || r.Err() != nil {
					t.Fatal(err, r.Err())
				}
			}
			c := n.dial()
			conn := c.Conn()
			dialing.Go(func() {
				cfg := credentials()
				cfg.Login.UserName = "other" // a new user, whose login needs a connection in either pooling mode
				_ = c.Connect(cfg)
			})
			g := &n.governor.Gauges
			eventually(t, "it waits", func() bool { return g.Waiting.Load() == 1 || opening && g.Dialing.Load() == 1 })
			testwait.Pause(t.Context(), 50*time.Millisecond)
			if pooling == "session" { // drivers abandon a wait in different ways
				if _, err := conn.Write(tds.AppendMessage(nil, tds.PacketAttention, 0, 0, tds.DefaultPacketSize, nil)); err != nil {
					t.Fatal(err)
				}
			} else {
				_ = conn.Close()
			}
			dialing.Wait()
			eventually(t, "it is logged", func() bool { return strings.Contains(log.lines()[0], "reason=") })
			line := log.lines()[0]
			if got := logField(t, line, "reason"); got != "client_left" {
				t.Errorf("%s pooling: %s", pooling, line)
			}
			name, other := "queued", "connecting"
			if opening {
				name, other = other, name
			}
			long, err1 := time.ParseDuration(logField(t, line, name))
			short, err2 := time.ParseDuration(logField(t, line, other))
			if err1 != nil || err2 != nil || long < 50*time.Millisecond || short >= long {
				t.Errorf("%s pooling, %s is %v, %s is %v: %s", pooling, name, long, other, short, line)
			}
		}
	}
}

// Mass rejections for one reason are logged once per second, with the number of suppressed lines.
func TestStormsAreLoggedOnceASecond(t *testing.T) {
	t.Parallel()
	for name, err := range map[string]error{
		"queue full":      &refusal.Error{Cause: refusal.QueueFull},
		"no waiting":      fmt.Errorf("at login: %w", &refusal.Error{Cause: refusal.PoolExhausted}),
		"nobody logs in":  os.ErrDeadlineExceeded,
		"wrong passwords": &refusal.Error{Cause: refusal.TooManyFailedLogins},
	} {
		log, now, lines, told := logThrottle{}, time.Now(), 0, 0
		for i := range 100 { // the rejections span 2.5 seconds
			if skips, suppressed := log.suppresses(err, now.Add(time.Duration(i)*25*time.Millisecond)); !skips {
				lines++
				told += 1 + suppressed
			}
		}
		if lines != 3 || told != 81 {
			t.Errorf("%s: %d lines tell of %d clients", name, lines, told)
		}
	}
	log := logThrottle{}
	for range 10 {
		for _, err := range []error{nil, errors.New("reset"), &refusal.Error{Cause: refusal.QueryTimeout}} {
			if skips, _ := log.suppresses(err, time.Now()); skips {
				t.Errorf("nothing is logged of %v", err)
			}
		}
	}
}
