package lastvalues

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// values are the identity values, @@ROWCOUNT and error state of a server session.
type values struct {
	ids    query.Lasting
	rows   uint64
	failed bool
}

// server is a backend and its session. It implements Server.
type server struct {
	Backend
	values
	client  *Client // the client that used the backend last; nil: another client
	queries int
}

// query simulates the side effects of an internal query.
func (s *server) query(selects bool) {
	s.queries++
	s.Queried(selects)
	s.rows, s.failed = 1, false
}

func (s *server) Values(bool, uint64) (query.Lasting, query.RowCount, error) {
	rows := query.CountOf(s.rows)
	s.query(true)
	return s.ids, rows, nil
}

// Last loses the values, as under FMTONLY, so these tests cover the reads that need the server's own. Package session tests the others.
func (s *server) Last(uint64) (query.Last, error) {
	s.query(true)
	return query.Last{}, tds.ErrNotScalar
}

func (s *server) RowCount() (query.RowCount, error) {
	_, rows, err := s.Values(false, 0)
	return rows, err
}

func (s *server) Restore(r query.Restoration, _ *statement.Settings, _ uint64) (query.Lasting, error) {
	s.query(true)
	s.ids = query.Lasting{cmp.Or(r.Values[0], s.ids[0]), r.Values[1]}
	return s.ids, nil
}

func (s *server) SetRowCount(n query.RowCount, _ *statement.Settings, _ uint64) (bool, error) {
	s.query(false)
	s.rows = uint64(n - 1)
	return true, nil
}

// SetError fails, for the same reason as Last.
func (s *server) SetError(string, int32, uint64) (query.Raised, error) {
	s.query(true)
	return query.RaiseHarmed, nil
}

// step is a request: it first reads earlier values, then runs one statement.
type step struct {
	reads   statement.Effects
	inserts statement.Effects // the effects that the analysis predicts
	id      string            // the identity value that the statement generates; "": none
	rows    uint64
	fails   bool
	noCount bool
}

const (
	inBatch     = statement.Identity | statement.BatchIdentity | statement.Inserts
	inProcedure = statement.Identity
)

func (st *step) request() *Request {
	return &Request{Settings: new(statement.Settings), Effects: st.reads | st.inserts}
}

func (st *step) apply(v *values) {
	v.rows, v.failed = st.rows, st.fails
	if st.id != "" {
		if v.ids[query.SessionIdentity] = st.id; st.inserts == inBatch {
			v.ids[query.ScopeIdentity] = st.id
		}
	}
}

// rig drives a Client as txpool does, and compares the values that it reads with a dedicated session's.
type rig struct {
	t         *testing.T
	c         Client
	dedicated values
	refused   bool // the last request was refused
}

func newRig(t *testing.T) *rig { return &rig{t: t, c: New()} }

func (g *rig) acquire(s *server) {
	g.c.Acquired()
	if s.client != &g.c || g.c.Outdated(&s.Backend) {
		g.c.TakeOver(&s.Backend)
		s.ResetDue()
		s.values, s.client = values{}, &g.c
		g.c.BackendReset(&s.Backend)
	}
}

func (g *rig) release(s *server) {
	if g.c.ShouldSave(&s.Backend) {
		if err := g.c.Save(&s.Backend, s, 0); err != nil {
			g.t.Fatal(err)
		}
	}
}

// lend lets another client use a released backend.
func lend(s *server) {
	s.client, s.values = nil, values{query.Lasting{"-1", "-1"}, 77, true}
}

// run returns the value for which the request was refused, or "".
func (g *rig) run(s *server, st step) Lost {
	g.t.Helper()
	r := st.request()
	err := g.c.RestoreLasting(&s.Backend, r, s)
	has := false
	if err == nil {
		has, err = g.c.RestoreRowCount(&s.Backend, r, s)
	}
	if lost, ok := errors.AsType[Lost](err); ok {
		g.c.NoteReads(r.Effects)
		g.c.Failed()
		g.refused = true
		return lost
	}
	if lost := g.c.Missing(&s.Backend, r, has); err != nil || lost != "" {
		g.t.Fatalf("%+v: error %v, missing %q", st, err, lost)
	}
	want := g.dedicated
	if st.reads&statement.NeedsScopeIdentity != 0 && s.ids[0] != want.ids[0] || st.reads&statement.NeedsIdentity != 0 && s.ids[1] != want.ids[1] ||
		st.reads&statement.NeedsRowCount != 0 && s.rows != want.rows || st.reads&statement.NeedsError != 0 && s.failed != (want.failed || g.refused) {
		g.t.Fatalf("%+v reads %+v, want %+v", st, s.values, want)
	}
	st.apply(&s.values)
	st.apply(&g.dedicated)
	g.refused = false
	found := response.Summary{Failed: st.fails, Counted: !st.noCount, HidesCount: st.noCount, Rows: st.rows, LastCount: st.rows}
	g.c.Record(&s.Backend, &Outcome{Response: &found, Effects: r.Effects, Type: tds.PacketSQLBatch, Analyzed: true, NoCount: st.noCount})
	return ""
}

// mustRun is run for a request that must not be refused.
func (g *rig) mustRun(s *server, st step) {
	g.t.Helper()
	if lost := g.run(s, st); lost != "" {
		g.t.Fatalf("%+v: %s was lost", st, lost)
	}
}

func randomStep(r *rand.Rand, n int) step {
	st := step{rows: []uint64{0, 1, 2, 3, query.MaxRows + 1}[r.IntN(5)], fails: r.IntN(6) == 0, noCount: r.IntN(5) == 0}
	for _, e := range []statement.Effects{statement.NeedsError, statement.NeedsRowCount, statement.NeedsIdentity, statement.NeedsScopeIdentity} {
		if r.IntN(4) == 0 {
			st.reads |= e
		}
	}
	if st.inserts = []statement.Effects{0, inBatch, inProcedure}[r.IntN(3)]; st.inserts != 0 && r.IntN(4) > 0 {
		st.id = strconv.Itoa(n + 1)
	}
	return st
}

// The test runs random requests on random backends, under random claims by the bucket. Each request
// must read the right value or be refused. During an identity hold, only requests that read an
// earlier value may skip the queue, and at most maxQueueSkips of them.
func TestRandomSchedules(t *testing.T) {
	t.Parallel()
	var right, refused, overtakes int
	for seed := range uint64(2000) {
		r, g := rand.New(rand.NewPCG(seed, 1)), newRig(t)
		servers := []*server{{}, {}, {}}
		var held *server
		overtaken := 0
		for n := range 40 {
			st, claim := randomStep(r, n), bucket.Claim(r.IntN(8)%3)
			if seed%2 == 0 {
				claim = bucket.Wanted
			}
			switch {
			case held == nil:
			case r.IntN(8) == 0 || !g.c.Serves(&held.Backend, st.request(), claim):
				g.release(held)
				held = nil
			case claim != bucket.Unclaimed:
				overtakes++
				if overtaken++; claim == bucket.Revoking || st.reads == 0 || overtaken > maxQueueSkips {
					t.Fatalf("seed %d: overtake %d by %+v under claim %d", seed, overtaken, st, claim)
				}
			}
			if held == nil {
				lend(servers[r.IntN(len(servers))])
				held, overtaken = servers[r.IntN(len(servers))], 0
				g.acquire(held)
			}
			switch {
			case g.run(held, st) != "":
				refused++
				held = nil
			case st.reads != 0:
				right++
			}
		}
	}
	if right <= refused/2 || refused == 0 || overtakes == 0 {
		t.Errorf("%d right reads, %d refusals, %d overtakes", right, refused, overtakes)
	}
}

// A client that sends requests in a loop yields its backend to waiting clients, and still reads the
// right values.
func TestLoopsYieldAndKeepTheirValues(t *testing.T) {
	t.Parallel()
	insert, fail := step{inserts: inBatch, id: "7", rows: 1}, step{fails: true}
	readID, readRows, guard := step{reads: statement.NeedsIdentity, rows: 1}, step{reads: statement.NeedsRowCount, rows: 1}, step{reads: statement.NeedsError}
	for name, tt := range map[string]struct {
		loop   []step
		grants int // expected number of grants for 12 requests
	}{
		"inserts":                 {[]step{insert}, 12},
		"insert, identity":        {[]step{insert, readID}, 6},
		"insert, identity, count": {[]step{insert, readID, readRows}, 8},
		"counts":                  {[]step{readRows}, 6},
		"identity and insert":     {[]step{{reads: statement.NeedsIdentity, inserts: inBatch, id: "8", rows: 1}}, 6},
		"failure, guard":          {[]step{fail, guard}, 6},
		"guarded failure, guard":  {[]step{{rows: 1}, {reads: statement.NeedsError, fails: true}, guard}, 4},
	} {
		g, s, grants := newRig(t), new(server), 0
		for i := range 12 {
			st := tt.loop[i%len(tt.loop)]
			if i == 0 || !g.c.Serves(&s.Backend, st.request(), bucket.Wanted) {
				g.release(s)
				lend(s)
				g.acquire(s)
				grants++
			}
			if lost := g.run(s, st); lost != "" {
				t.Errorf("%s: request %d: %v", name, i, lost)
			}
		}
		if grants != tt.grants {
			t.Errorf("%s: %d grants, want %d", name, grants, tt.grants)
		}
	}
}

func TestUnsavableValueCannotRenewTheHoldForever(t *testing.T) {
	t.Parallel()
	g, s, st := newRig(t), new(server), step{reads: statement.NeedsError, fails: true}
	g.acquire(s)
	g.mustRun(s, st)
	g.c.Expect(Reads(st.reads, false))
	if got := g.c.HoldTime(time.Millisecond); got != serverHoldFactor*time.Millisecond {
		t.Errorf("the hold is %v", got)
	}
	for i := range maxQueueSkips + 1 {
		if got := g.c.Serves(&s.Backend, st.request(), bucket.Wanted); got != (i < maxQueueSkips) {
			t.Fatalf("request %d is served: %v", i, got)
		}
		g.mustRun(s, st)
	}
}

func TestSavesOnlyWhatMayHaveChanged(t *testing.T) {
	t.Parallel()
	g, s := newRig(t), new(server)
	for i, tt := range []struct {
		step    step
		queries int
	}{{step{rows: 1}, 0}, {step{inserts: inBatch, id: "1", rows: 1}, 1}, {step{rows: 2}, 1}, {step{inserts: inProcedure, id: "2"}, 2}} {
		g.acquire(s)
		g.mustRun(s, tt.step)
		g.release(s)
		if s.queries != tt.queries {
			t.Errorf("%d queries after request %d, want %d", s.queries, i, tt.queries)
		}
	}
}

// Trusted code still gets the client's identity values after the identity hold has ended early.
func TestTrustedCodeAfterAYield(t *testing.T) {
	t.Parallel()
	g, s := newRig(t), new(server)
	g.acquire(s)
	g.mustRun(s, step{inserts: inBatch, id: "5", rows: 1})
	call := &Request{Settings: new(statement.Settings), Effects: statement.Unseen | statement.Identity, Trusted: true}
	if g.c.Serves(&s.Backend, call, bucket.Wanted) {
		t.Fatal("the call overtakes")
	}
	g.release(s)
	lend(s)
	g.acquire(s)
	if err := g.c.RestoreLasting(&s.Backend, call, s); err != nil || s.ids != g.dedicated.ids {
		t.Errorf("got %v, %v", s.ids, err)
	}
}

// After an error from the node itself, even the client's own backend lacks the right @@ERROR.
func TestErrorAfterARefusalIsLost(t *testing.T) {
	t.Parallel()
	g, s := newRig(t), new(server)
	g.acquire(s)
	g.mustRun(s, step{rows: 3})
	g.c.Refused(50004)
	g.dedicated.rows = 0
	if lost := g.run(s, step{reads: statement.NeedsRowCount, rows: 1}); lost != "" {
		t.Errorf("a retry is refused: %v", lost)
	}
	g.c.Refused(50004)
	if which, number := g.c.Substitute((&step{reads: needsRowCountOrError}).request()); which != statement.NeedsError || number != 50004 {
		t.Errorf("the text gets %d for %b", number, which)
	}
	if lost := g.run(s, step{reads: statement.NeedsError}); lost != LostError {
		t.Errorf("got %q", lost)
	}
}

// A client may return to a backend that still has one of its older identity values.
func TestBackendIsOutdated(t *testing.T) {
	t.Parallel()
	c := New()
	var a, b Backend
	record := func(on *Backend, e statement.Effects) {
		c.Record(on, &Outcome{Response: new(response.Summary), Effects: e, Analyzed: true})
	}
	record(&a, statement.Identity)
	record(&b, statement.ReadsScopeIdentity)
	if c.Outdated(&a) || !c.Outdated(&b) {
		t.Error("after an INSERT the backend that ran it is outdated, or another one is not")
	}
	record(&b, statement.Identity)
	record(&a, statement.ReadsScopeIdentity)
	if !c.Outdated(&a) || c.Outdated(&b) {
		t.Error("a query makes up for an INSERT that ran elsewhere")
	}
}

// An identity hold that yields to other clients must not lose the values that it protects.
func TestYieldingHoldSavesIdentity(t *testing.T) {
	g, s := newRig(t), new(server)
	g.acquire(s)
	g.mustRun(s, step{inserts: inProcedure, id: "7", rows: 1})
	between := step{rows: 1}
	if g.c.Serves(&s.Backend, between.request(), bucket.Wanted) {
		t.Fatal("the hold serves a request that reads nothing")
	}
	for _, st := range []step{between, {reads: statement.NeedsIdentity, rows: 1}} {
		g.release(s)
		lend(s)
		g.acquire(s)
		g.mustRun(s, st)
	}
}
