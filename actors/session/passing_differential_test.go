package session

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// passingApp runs a seeded sequence of requests, and records the responses.
type passingApp struct {
	t       *testing.T
	rng     *rand.Rand
	streams []*tdstest.Client
	// between is called after each request that leaves the client able to pass. It may reorder the streams.
	between func()
	kept    bool // the client must keep its backend
	handles []int32
	log     []string
}

// send runs a request on any stream. It records the response without the numbers that a node chooses at random.
func (a *passingApp) send(what string, request func(*tdstest.Client) error) {
	a.t.Helper()
	c := a.streams[0]
	began := tds.TransactionBytes(c.Transaction)
	if err := request(c); err != nil {
		a.t.Fatal(what, err)
	}
	r, err := c.Read()
	if err != nil {
		a.t.Fatal(what, err)
	}
	if slices.ContainsFunc(errorNumbers(r), func(n int32) bool { return n > 50000 }) {
		a.t.Fatalf("%s: %v after %q", what, r.Err(), a.log[max(len(a.log)-2, 0):])
	}
	payload := r.Message.Payload
	omit := func(b []byte) { payload = bytes.ReplaceAll(payload, b, nil) }
	for _, token := range r.Tokens {
		switch token.Kind {
		case tds.TokenSessionState:
			omit(append(binary.LittleEndian.AppendUint32([]byte{byte(token.Kind)}, uint32(len(token.Body))), token.Body...))
		case tds.TokenReturnValue:
			v, _ := tds.DecodeReturnValue(token.Body, c.Version, false)
			handle, _ := v.Int()
			a.handles = append(a.handles, handle)
			what += fmt.Sprint(" handle +", handle-a.handles[0])
			omit(token.Body)
		}
	}
	omit(append([]byte{0, 8}, began...))
	omit(append([]byte{byte(tds.EnvBeginTransaction), 8}, tds.TransactionBytes(c.Transaction)...))
	if r.Err() != nil { // its text may name a handle
		payload = nil
	}
	a.log = append(a.log, fmt.Sprintf("%s: %v %x", what, errorNumbers(r), payload))
	for _, s := range a.streams {
		s.Transaction = c.Transaction
	}
	if !a.kept && r.Err() == nil {
		a.between()
	}
}

func (a *passingApp) batch(texts ...string) {
	for _, text := range texts {
		a.send(text, func(c *tdstest.Client) error { return c.Batch(text, 0) })
	}
}

func (a *passingApp) call(proc tds.ProcID, params []byte) {
	a.send(fmt.Sprint("call ", proc), func(c *tdstest.Client) error { return c.RPC(tds.RPCHeader{ProcID: proc}, params, 0) })
}

func (a *passingApp) manage(m tds.TransMgr, text string) {
	if !a.streams[0].Version.AtLeast(tds.V72) {
		a.batch(text)
		return
	}
	a.send(text, func(c *tdstest.Client) error { return c.TransMgr(m) })
}

// keeping runs requests after which the client cannot pass.
func (a *passingApp) keeping(texts ...string) {
	a.kept = true
	a.batch(texts...)
	a.kept = false
}

func (a *passingApp) useHandles() {
	for _, handle := range a.handles[max(len(a.handles)-2, 0):] {
		a.call(tds.ProcExecute, intParam(intParam(nil, handle), 7))
	}
	a.batch("SELECT 1") // the node itself rejects an invalid handle, so no backend has that @@ERROR
}

const passingReadBack = `SELECT @@ROWCOUNT, @@ERROR, @@IDENTITY, SCOPE_IDENTITY(), @@TRANCOUNT, @@OPTIONS, @@DATEFIRST, @@LOCK_TIMEOUT, @@TEXTSIZE,
	@@LANGUAGE, DB_NAME(), CONTEXT_INFO(), SESSION_CONTEXT(N'k'), SESSION_CONTEXT(N'fixed'), HOST_NAME(), APP_NAME(), HOST_ID()`

func (a *passingApp) steps() []func() {
	const insert, read = "INSERT items (n) VALUES (1), (2)", "SELECT n FROM items"
	number := func(format string) func() { return func() { a.batch(fmt.Sprintf(format, 1+a.rng.IntN(6)), read) } }
	return []func(){
		number("SET DATEFIRST %d SET LOCK_TIMEOUT 9000%[1]d SET TEXTSIZE 100%[1]d"),
		number("SET CONTEXT_INFO 0x0%d EXEC sp_set_session_context N'k', N'é%[1]d'"),
		number("EXEC sp_set_session_context N'fixed', %d, @read_only = 1"),
		number("EXEC sp_set_session_context N'fixed', %d"),
		func() {
			a.batch("SET LANGUAGE German", "SET DATEFORMAT ydm", "SELECT MONTH(CAST('2020/01/02' AS datetime))")
		},
		func() { a.batch("SET NOCOUNT ON", insert, passingReadBack, "SET NOCOUNT OFF") },
		func() { a.batch(insert, "SET ROWCOUNT 1", read, "SET ROWCOUNT 0", read) },
		func() { a.batch("SELECT 1/0", "SELECT @@ERROR") },
		func() {
			a.call(tds.ProcPrepExec, intParam(prepareParams("@a int", fmt.Sprint("SELECT @a + ", a.rng.IntN(3))), 1))
			a.useHandles()
			a.batch("USE other", passingReadBack)
			a.useHandles()
			a.batch("USE db")
		},
		func() {
			a.call(tds.ProcPrepare, prepareParams("@a int", "SELECT @a * 2"))
			a.call(tds.ProcUnprepare, intParam(nil, a.handles[len(a.handles)-1]))
			a.useHandles()
		},
		func() {
			a.send("reset", func(c *tdstest.Client) error { return c.Batch(read, tds.StatusReset) })
			a.useHandles()
		},
		func() {
			a.manage(tds.TransMgr{Type: tds.TMBegin, Name: "T"}, "BEGIN TRAN")
			a.batch(read, read)
			a.keeping(passingReadBack, insert)
			a.manage(tds.TransMgr{Type: tds.TMRollback, Name: "T"}, "ROLLBACK")
			a.batch(read)
		},
		func() {
			a.manage(tds.TransMgr{Type: tds.TMBegin, Isolation: 4}, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
			a.keeping("SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID")
			a.batch("IF @@TRANCOUNT > 0 COMMIT", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
		},
		func() {
			a.batch("SET IMPLICIT_TRANSACTIONS ON", read)
			a.keeping(passingReadBack, insert)
			a.batch("COMMIT", "SET IMPLICIT_TRANSACTIONS OFF", read)
		},
		func() {
			a.keeping("CREATE TABLE #t (n int)")
			a.batch("DROP TABLE #t")
		},
	}
}

func runPassingApp(t *testing.T, seed uint64, streams []*tdstest.Client, between func()) []string {
	a := &passingApp{t: t, rng: rand.New(rand.NewPCG(seed, 0)), streams: streams, between: between}
	between()
	a.batch(passingReadBack)
	steps := a.steps()
	for _, i := range a.rng.Perm(len(steps)) {
		steps[i]()
		a.batch(passingReadBack)
	}
	return a.log
}

// timeless decodes a state, and clears what changes while the client is idle.
func timeless(t *testing.T, state []byte) *passed.Client {
	t.Helper()
	p, err := passed.Decode(state)
	if err != nil {
		t.Fatal(err)
	}
	p.Connection.Age = 0
	return p
}

// A client that is passed or declined between any two requests gets the same responses as one that is left alone.
func TestPassedClientSeesNoDifference(t *testing.T) {
	t.Parallel()
	for seed, tc := range []struct {
		name           string
		version        tds.Version
		encryption     tds.Encryption
		recovers, mars bool
	}{
		{name: "plain", encryption: tds.EncryptNotSupported},
		{name: "TDS 7.1", version: tds.V71, encryption: tds.EncryptNotSupported},
		{name: "login-only TLS and recovery", encryption: tds.EncryptOff, recovers: true},
		{name: "MARS over TLS", mars: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			run := func(between func(*processes, []*tdstest.Client)) []string {
				p := startProcesses(t, func(o *setup) {
					o.tls = true
					o.encryption = tds.OfferOptional
				})
				if tc.mars {
					m := p.from.connectMux()
					streams := []*tdstest.Client{openStream(t, m), openStream(t, m)}
					return runPassingApp(t, uint64(seed), streams, func() { between(p, streams) })
				}
				c := p.from.dial()
				if tc.recovers {
					c.Recovery = new(tdstest.Recovery)
				}
				l := tds.Login7{Version: tc.version, UserName: "u", Password: "p", Database: "db", HostName: "till", AppName: "sales", ClientPID: 77}
				if err := c.Connect(tdstest.ClientConfig{Encryption: tc.encryption, TLS: p.from.clientTLS(), Login: l}); err != nil {
					t.Fatal(err)
				}
				return runPassingApp(t, uint64(seed), []*tdstest.Client{c}, func() { between(p, nil) })
			}
			passes := 0
			want := run(func(*processes, []*tdstest.Client) {})
			got := run(func(p *processes, streams []*tdstest.Client) {
				passes++
				first := p.pass()
				slices.Reverse(streams)
				if passes%3 != 0 {
					return
				}
				d := p.stop()
				defer d.Decline("")
				if !reflect.DeepEqual(timeless(t, first), timeless(t, d.State)) || (d.TLS != nil) != tc.mars {
					t.Fatalf("imported %s\nexported %s\nwith TLS %v", first, d.State, d.TLS)
				}
			})
			for i := range want {
				if got[i] != want[i] {
					t.Fatalf("request %d:\n got %s\nwant %s\nafter %s", i, got[i], want[i], want[max(i-1, 0)])
				}
			}
			t.Logf("%d requests, %d passes", len(want), passes)
		})
	}
}
