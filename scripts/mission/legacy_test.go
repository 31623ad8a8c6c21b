package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const smallLegacy = "--tenants 120 --connections 9 --rate 150 --warm-up 0s --duration 2s --login-time 0s --grace 60s "

// recordingConn keeps a copy of everything that is written to it.
type recordingConn struct {
	net.Conn
	sent bytes.Buffer
}

func (c *recordingConn) Write(b []byte) (int, error) {
	c.sent.Write(b)
	return c.Conn.Write(b)
}

// directProgram returns a program that has logged in to a new server.
func directProgram(t *testing.T, d *legacyDriver) (*program, *legacyEngine, *recordingConn) {
	t.Helper()
	v := legacyVariant{options: testOptions(t, "--tenants 1 --login-time 0s"), drivers: []*legacyDriver{d}}
	server, engine, err := startLegacyServer(t.Context(), v.options, layout{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	p := newPrograms(v, layout{}, []string{server.Addr().String()}, make(expectedBalances, len(engine.accounts)))[0]
	conn, err := net.Dial("tcp", p.address)
	if err != nil {
		t.Fatal(err)
	}
	recorder := &recordingConn{Conn: conn}
	p.client = tdstest.NewClient(recorder)
	t.Cleanup(p.close)
	if err := p.logIn(); err != nil {
		t.Fatal(err)
	}
	return p, engine, recorder
}

// requestsIn lists the requests in a client's packets, without their transaction descriptors.
func requestsIn(t *testing.T, packets *bytes.Buffer, v tds.Version) (requests []string) {
	t.Helper()
	for packets.Len() > 0 {
		m, err := tds.ReadMessage(packets, nil, 1<<16)
		if err != nil {
			t.Fatal(err)
		}
		if m.Type == tds.PacketPreLogin || m.Type == tds.PacketLogin7 {
			continue
		}
		headers, err := tds.DecodeAllHeaders(m.Payload, v)
		if err != nil {
			t.Fatal(err)
		}
		requests = append(requests, fmt.Sprintf("%v %x", m.Type, m.Payload[headers.Size:]))
	}
	return requests
}

func TestLegacyDriversMatchRecordings(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]*legacyDriver{"odbc": microsoftODBC(), "freetds": freeTDS(), "jtds": jTDS()} {
		t.Run(name, func(t *testing.T) {
			recording, err := os.ReadFile(filepath.Join("recordings", name+".tds"))
			if err != nil {
				t.Fatal(err)
			}
			p, _, conn := directProgram(t, d)
			const id = 7
			err = errors.Join(p.lookUp(id), p.lookUp(id), p.browse(id), p.scroll(id), p.edit(t.Context(), id, 0), p.post(id, 0), p.browse(id), p.sendAll(d.rollback))
			if err != nil {
				t.Fatal(err)
			}
			got := requestsIn(t, &conn.sent, d.login.Version)
			if want := requestsIn(t, bytes.NewBuffer(recording), d.login.Version); !slices.Equal(got, want) {
				t.Errorf("sent:\n%s\nrecorded:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}

// Each case makes an edit that a faulty proxy has interfered with.
func TestLegacyChecksDetectDamagedEdits(t *testing.T) {
	t.Parallel()
	d := freeTDS()
	lock := batchMessage(fmt.Sprintf(lockAccount, 0))
	update := batchMessage(fmt.Sprintf(updateAccount, 1, 0))
	post := rpcMessage(tds.RPCHeader{Name: fmt.Sprintf(postProcedure, 0)}, intParam(0))
	for _, c := range []struct {
		name      string
		messages  []message
		want      string
		wrongRead bool
	}{
		{"intact", []message{lock, update, d.commit}, "", false},
		{"released after the lock", []message{lock, d.rollback, update, d.commit}, "updates without their lock: 1", false},
		{"released after the write", []message{lock, update, d.rollback, d.commit}, "updates lost: 1", true},
		{"begun twice", []message{d.start[0], post, d.commit}, "updates lost: 1", false},
		{"not begun", []message{batchMessage("ROLLBACK"), post, d.commit}, "updates outside their transaction: 1", false},
		{"repeated", []message{post, post, d.commit}, "updates repeated or not rolled back: 1", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, engine, _ := directProgram(t, d)
			if err := p.expected.increment(0, func() error { return p.sendAll(c.messages...) }); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(legacyResult{updates: p.expected.verify(engine)}.faults(), "; "); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
			if err := p.browse(0); errors.Is(err, errWrongAnswer) != c.wrongRead {
				t.Errorf("the next read returned %v", err)
			}
		})
	}
}

func TestLegacyFailuresAreReported(t *testing.T) {
	r := newLegacyResult(legacyVariant{options: testOptions(t, ""), name: "legacy", drivers: mixedLegacyDrivers()})
	r.byVersion[tds.V74].recordFailure("start: ", &tds.ServerError{Number: 50004})
	r.byVersion[tds.V71].recordFailure("", errWrongAnswer)
	r.byVersion[tds.V71].recordFailure("end: ", net.ErrClosed)
	r.pins = map[string]int{"cursor": 2}
	r.held = 3
	r.peak = 51
	const want = "| `legacy` | 0 | 1 | 1 | 1 | 0 | 0 | 3 | 51 | FAILED: end: connection error: 1; start: error 50004: 1; wrong answer: 1; " +
		aboveLimit + ": 1; clients pinned as cursor: 2; " + stillHeld + ": 3 |"
	if got := legacySection(r.options, []legacyResult{r}); !strings.Contains(got, want) {
		t.Errorf("%s\nwant the row %s", got, want)
	}
}

func TestOneScratchTablePerSecond(t *testing.T) {
	if n := len(scratchCalls(schedule(testOptions(t, "--duration 7s")))); n != 7 {
		t.Errorf("%d scratch tables in 7 s", n)
	}
}

func TestLegacySectionKeepsTheOthers(t *testing.T) {
	o := testOptions(t, "--only "+allLegacy)
	o.details = filepath.Join(t.TempDir(), "page.md")
	const others = realisticHeading + "realistic\n" + simpleHeading + "simple\n"
	text := o.stamp.Sentence() + "\n"
	err := errors.Join(os.WriteFile(o.details, []byte(detailsHeading+legacyHeading+"old\n"+others), 0o600), writeSection(o, legacyHeading, text))
	if err != nil {
		t.Fatal(err)
	}
	if page, err := os.ReadFile(o.details); string(page) != detailsHeading+legacyHeading+text+others {
		t.Errorf("%q, %v", page, err)
	}
}

func smallLegacyVariants(t *testing.T, only string) []legacyVariant {
	t.Helper()
	selected, err := selectLegacy(testOptions(t, smallLegacy+"--only "+only))
	if err != nil {
		t.Fatal(err)
	}
	return selected
}

// runSmallLegacy asserts only counts, so a slow machine passes.
func runSmallLegacy(t *testing.T, v legacyVariant) legacyResult {
	t.Helper()
	r, err := runLegacy(t.Context(), v, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if calls := len(r.total().out.samples); len(r.faults()) > 0 || calls != v.calls() || r.updates.acknowledged == 0 {
		t.Errorf("%d of %d calls, %d updates; %q", calls, v.calls(), r.updates.acknowledged, r.faults())
	}
	return r
}

func TestLegacyWorkloadRunsDirectly(t *testing.T) {
	t.Parallel()
	v := smallLegacyVariants(t, "legacy")[0]
	if r := runSmallLegacy(t, v); r.peak != v.tenants {
		t.Errorf("%d server connections for %d programs", r.peak, v.tenants)
	}
}
