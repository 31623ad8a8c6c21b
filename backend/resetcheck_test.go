package backend

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// faultyEngine is the embedded server's engine with a reset or statements that misbehave.
type faultyEngine struct {
	*tsql.Engine
	keeps   string                         // matches the statements whose effects survive a reset
	rewrite func(user, text string) string // may be nil
	hangs   atomic.Bool                    // the engine hangs during the reset check
	checks  atomic.Int32                   // number of reset checks, counted by their batch that creates all state
	batches atomic.Int32
}

func (e *faultyEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	return &faultySession{Session: s, engine: e, user: o.User}, err
}

// keepsTransaction is a value of faultyEngine.keeps that matches no statement, but
// makes an open transaction survive a reset.
const keepsTransaction = "<transaction>"

type faultySession struct {
	*tsql.Session
	engine *faultyEngine
	user   string
	kept   []string
}

func (s *faultySession) Run(ctx context.Context, text string, sink tsql.Sink) error {
	e := s.engine
	e.batches.Add(1)
	if strings.Contains(text, "CREATE TABLE") && strings.Contains(text, "sp_getapplock") {
		e.checks.Add(1)
		if e.hangs.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
	}
	if e.rewrite != nil {
		text = e.rewrite(s.user, text)
	}
	if e.keeps != "" {
		s.kept = append(s.kept, regexp.MustCompile(e.keeps).FindAllString(text, -1)...)
	}
	return s.Session.Run(ctx, text, sink)
}

func (s *faultySession) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction || s.engine.keeps == keepsTransaction)
	for _, text := range s.kept {
		_ = s.Session.Run(context.Background(), text, discard{})
	}
}

type discard struct{}

func (discard) Columns([]tsql.Column) error { return nil }
func (discard) Row([]tsql.Value) error      { return nil }
func (discard) Done(tsql.Done)              {}
func (discard) Message(tsql.Message)        {}
func (discard) EnvChange(tsql.EnvChange)    {}
func (discard) ReturnStatus(int32)          {}
func (discard) ReturnValue(int, tsql.Param) {}

func (e *faultyEngine) start(t *testing.T) (*sandbox.Server, *Target) {
	t.Helper()
	var err error
	if e.Engine, err = tsql.New(tsql.Options{Databases: []string{"db"}}); err != nil {
		t.Fatal(err)
	}
	s, err := sandbox.Start(sandbox.Options{Engine: e, Logins: map[string]sandbox.Login{"u": {Password: "secret"}, "other": {Password: "secret"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, &Target{Address: s.Addr().String(), ConnectTimeout: time.Minute, CleanTimeout: 30 * time.Second, Learnt: &Learnt{}}
}

// dialShared opens a connection as transaction pooling does, with session recovery.
func dialShared(t *testing.T, to *Target, user string) *Conn {
	t.Helper()
	hello := login()
	hello.UserName = user
	l, key := Request(hello, Match{})
	ForTransactionPooling(&l, &key)
	c, err := Dial(t.Context(), to, &l, key)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Abort)
	return c
}

// replaceBatchesContaining returns a rewrite function that replaces every batch that contains the given substring.
func replaceBatchesContaining(part, with string) func(_, text string) string {
	return func(_, text string) string {
		if strings.Contains(text, part) {
			return with
		}
		return text
	}
}

func TestResetCheck(t *testing.T) {
	t.Parallel()
	kept := func(state string) ResetCheck { return ResetCheck{Failure: "a reset does not clear " + state} }
	untested := func(state string) ResetCheck {
		return ResetCheck{Failure: "cannot test whether a reset clears " + state}
	}
	for _, tc := range []struct {
		name    string
		keeps   string
		rewrite func(user, text string) string
		want    ResetCheck
	}{
		{name: "correct server"},
		{name: "temporary table", keeps: `CREATE TABLE #\w+ \(n int\)`, want: kept("temporary tables")},
		{name: "one SET option", keeps: `SET TEXTSIZE \d+`, want: kept("SET options")},
		{name: "session context", keeps: `EXEC sp_set_session_context \S+ 1, 1`, want: kept("session context")},
		{name: "cursor", keeps: `DECLARE \w+ CURSOR GLOBAL FOR SELECT 1`, want: kept("global cursors")},
		{name: "lock", keeps: `EXEC sp_getapplock .*?Timeout = 0`, want: kept("application locks")},
		{name: "transaction", keeps: keepsTransaction, want: ResetCheck{Cleaned: "open transactions"}},
		{name: "CONTEXT_INFO", keeps: setContext, want: ResetCheck{Cleaned: "CONTEXT_INFO"}},
		{name: "cleanup has no effect", keeps: setContext, rewrite: replaceBatchesContaining(zeroContext, noOpBatch), want: kept("CONTEXT_INFO")},
		{name: "no such procedure", rewrite: replaceBatchesContaining("sp_set_session_context", "EXEC sp_missing")},
		{name: "no such syntax", rewrite: replaceBatchesContaining("CURSOR GLOBAL", "SELECT FROM")},
		{name: "everything is refused", rewrite: replaceBatchesContaining("", "RAISERROR('no', 16, 1)"), want: untested(
			"open transactions, temporary tables, SET options, CONTEXT_INFO, session context, global cursors, application locks")},
		{name: "condition is refused", rewrite: replaceBatchesContaining("APPLOCK_MODE", "SELECT FROM"), want: untested("application locks")},
		{
			name: "condition is blind", want: untested("temporary tables"),
			rewrite: func(_, text string) string { return strings.ReplaceAll(text, "tempdb..#", "tempdb..#x") },
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			e := &faultyEngine{keeps: tc.keeps, rewrite: tc.rewrite}
			s, to := e.start(t)
			c := dialShared(t, to, "u")
			if c.ResetCheck != tc.want || c.SingleClient() != (tc.want.Failure != "") || c.Answer.Traits.Keeps != (tc.keeps != "") {
				t.Errorf("got %+v, single client %v, %+v; want %+v", c.ResetCheck, c.SingleClient(), c.Answer.Traits, tc.want)
			}
			left := tds.SQLBatch{Text: "IF @@TRANCOUNT > 0 OR @@TEXTSIZE = 54321 OR CONTEXT_INFO() IS NOT NULL SELECT 1"}
			if r, err := c.query(roundtrip.ResetCheck, tds.PacketSQLBatch, 0, left.Append(nil, c.Version)); err != nil || r.hasResultSet {
				t.Errorf("the check left state behind: %+v, %v", r, err)
			}
			if n := s.PeakSessions(); n != 1 {
				t.Errorf("%d sessions at a time", n)
			}
		})
	}
}

func TestResetCheckRunsOncePerServer(t *testing.T) {
	t.Parallel()
	e := &faultyEngine{}
	s, to := e.start(t)
	var wg sync.WaitGroup
	for _, user := range []string{"u", "other", "u", "other", "u", "other"} {
		wg.Go(func() {
			l := login()
			l.UserName = user
			c, err := Dial(t.Context(), to, l, Key{User: user})
			if err != nil {
				t.Error(err)
				return
			}
			c.Close()
		})
	}
	wg.Wait()
	if n := e.batches.Load(); n != 3 || s.TotalLogins() != 6 {
		t.Errorf("%d batches and %d logins, want 3 and 6", n, s.TotalLogins())
	}

	gone, away := (&faultyEngine{}).start(t)
	_ = gone.Close()
	away.Learnt = to.Learnt
	if _, err := Dial(t.Context(), away, login(), Key{User: "u"}); err == nil {
		t.Fatal("logged in to a closed server")
	}
	dialShared(t, to, "u")
	if e.checks.Load() != 2 {
		t.Errorf("%d checks after an outage, want 2", e.checks.Load())
	}
}

func TestNoResetCheckOutsideOfPools(t *testing.T) {
	t.Parallel()
	e := &faultyEngine{}
	_, to := e.start(t)
	alone := *to
	alone.Learnt = nil
	for target, key := range map[*Target]Key{to: {}, &alone: {User: "u"}} {
		c, err := Dial(t.Context(), target, login(), key)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	if n := e.batches.Load(); n != 0 {
		t.Errorf("%d batches", n)
	}
}

func TestDeniedStateIsCheckedForOtherLogins(t *testing.T) {
	t.Parallel()
	deny := replaceBatchesContaining("sp_getapplock", "RAISERROR('permission denied', 14, 1)")
	e := &faultyEngine{keeps: `EXEC sp_getapplock .*?Timeout = 0`, rewrite: func(user, text string) string {
		if user == "u" {
			return deny(user, text)
		}
		return text
	}}
	_, to := e.start(t)
	if first, second := dialShared(t, to, "u"), dialShared(t, to, "u"); first.SingleClient() || second.SingleClient() || e.checks.Load() != 1 {
		t.Errorf("a login that cannot take locks must share after one check; there were %d", e.checks.Load())
	}
	if !dialShared(t, to, "other").SingleClient() {
		t.Error("a login that can take locks shares connections")
	}
}

func TestIncompleteResetCheckFailsAndIsRepeated(t *testing.T) {
	t.Parallel()
	e := &faultyEngine{}
	e.hangs.Store(true)
	_, to := e.start(t)
	impatient := *to
	impatient.CleanTimeout = 50 * time.Millisecond
	if c := dialShared(t, &impatient, "u"); !c.SingleClient() || !strings.Contains(c.ResetCheck.Failure, "timed out") {
		t.Errorf("got %+v", c.ResetCheck)
	}
	e.hangs.Store(false)
	for s, f := range to.Learnt.resets.results {
		f.at = f.at.Add(-resetCheckRetry)
		to.Learnt.resets.results[s] = f
	}
	if c := dialShared(t, to, "u"); c.SingleClient() {
		t.Errorf("after the server has recovered: %+v", c.ResetCheck)
	}
}

func TestAbandonedResetCheckPassesToTheNextLogin(t *testing.T) {
	t.Parallel()
	var fs findings
	_, finish, _ := fs.claim(t.Context(), serverKind{}, "u")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := fs.claim(cancelled, serverKind{}, "other"); err == nil {
		t.Error("a login did not wait for the check in progress")
	}
	finish(nil)
	if _, next, err := fs.claim(t.Context(), serverKind{}, "other"); next == nil || err != nil {
		t.Errorf("the next login does not check: %v", err)
	}
}
