package txstate

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
)

var update = flag.Bool("update", false, "rewrite the expected actions in testdata")

// TestMachineScenarios replays testdata/*.txt. Each "> event" line is applied to a
// Machine, and the next line has the expected decision and the resulting state.
func TestMachineScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios:", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, want)
			if *update {
				if err := os.WriteFile(name, got, 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if !bytes.Equal(got, want) {
				t.Errorf("got\n%s\nIf this is right, rewrite the file with -update.", got)
			}
		})
	}
}

var eventKinds = map[string]Kind{
	"request": EvRequest, "granted": EvGranted, "refused": EvRefused, "ready": EvReady, "unready": EvUnready,
	"answered": EvAnswered, "began": EvBegan, "ended": EvEnded, "done": EvDone, "written": EvWritten,
	"attention": EvAttention, "left": EvLeft, "ask": EvResponseRead, "died": EvDied, "hold-over": EvHoldOver, "not-run": EvNotRun,
	"late": EvDeferred, "forgotten": EvReset, "set-aside": EvSetAside, "postponed": EvPostponed,
}

var ActNames = map[Action]string{
	ActNone: "nothing", ActAcquire: "acquire", ActWithdraw: "withdraw", ActPrepare: "prepare", ActSend: "send", ActForward: "forward the attention", ActBreakOff: "break off the node's own request",
	ActAck: "acknowledge", ActDropped: "answer as dropped, acknowledge", ActIgnored: "answer as taken back", ActStray: "refuse a stray transaction",
	ActRefuse: "refuse", ActDiscard: "cancel and read to the end", ActProtocol: "protocol error", ActEnd: "end", ActCut: "end, state lost",
	ActSetAside: "cancel and discard",
}

var howNames = map[bucket.GiveBack]string{bucket.Unused: "unused", bucket.Used: "used", bucket.Known: "known", bucket.Broken: "broken"}

func (d Decision) String() string {
	s := ActNames[d.Act]
	if d.Release {
		s = "give back " + howNames[d.How] + "; " + s
	}
	return s
}

func (l *Machine) String() string {
	s := l.stage.String()
	for _, f := range []struct {
		on   bool
		name string
	}{{l.hasBackend, "held"}, {l.tran != 0, fmt.Sprint("transaction ", l.tran)}, {l.unannounced, "silent transaction"}, {l.deferred, "late transaction"}, {l.begun, "begun for the request"}, {l.pinned, "pinned"}, {l.inIdentityHold, "awaits next"}, {l.attentionPending, "cancelled"}, {l.clientGone, "client gone"}} {
		if f.on {
			s += ", " + f.name
		}
	}
	return s
}

func replay(t *testing.T, file []byte) []byte {
	var out bytes.Buffer
	m := &Machine{}
	for lines := bufio.NewScanner(bytes.NewReader(file)); lines.Scan(); {
		line := lines.Text()
		switch {
		case strings.HasPrefix(line, "> again"):
			m = &Machine{}
			fmt.Fprintln(&out, line)
		case strings.HasPrefix(line, "> "):
			words := strings.Fields(line[2:])
			what, ok := eventKinds[words[0]]
			if !ok {
				t.Fatalf("%s: unknown event", line)
			}
			e := Event{Kind: what}
			for _, w := range words[1:] {
				switch w {
				case "pinned":
					e.Pinned = true
				case "quiet":
					e.Unannounced, e.Pinned = true, true
				case "awaits-next":
					e.AwaitsNext = true
				case "unsure":
					e.OutOfSync = true
				case "bulk":
					e.Bulk = true
				case "ignored":
					e.Ignored = true
				case "suspect":
					e.Suspect = true
				case "failing":
					e.Failing = true
				case "halfway":
					e.Interrupted = true
				case "cancelled":
					e.Cancelled = true
				default:
					n, err := strconv.ParseUint(w, 10, 64)
					if err != nil {
						t.Fatalf("%s: %v", line, err)
					}
					e.Transaction = n
				}
			}
			d := m.Step(e)
			fmt.Fprintf(&out, "%s\n    %v  [%v]\n", line, d, m)
		case line == "" || strings.HasPrefix(line, "#"):
			fmt.Fprintln(&out, line)
		}
	}
	return out.Bytes()
}

// For any sequence of events, a Machine reports correctly whether it holds a backend,
// and never hands another client a backend that still has this client's state.
func TestMachineRandom(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 9))
		m := &Machine{}
		holds := false
		for range 60 {
			e := Event{Kind: Kind(r.IntN(int(EvNotRun) + 1)), Pinned: r.IntN(4) == 0, AwaitsNext: r.IntN(4) == 0, OutOfSync: r.IntN(20) == 0, Unannounced: r.IntN(4) == 0}
			e.Suspect, e.Interrupted, e.Cancelled = r.IntN(4) == 0, r.IntN(4) == 0, r.IntN(4) == 0
			if e.Kind == EvBegan && m.stage != Running && (m.stage != Preparing || !m.deferred) {
				continue // a transaction begins only in a response, or when the node begins a deferred one
			}
			if e.Kind == EvDeferred && (m.Open() || m.stage != Idle && m.stage != Running) {
				continue // there is one transaction at a time
			}
			if e.Kind == EvNotRun && m.Open() && !m.begun && !m.hadBackend {
				continue // a request that did not run cannot have begun a transaction
			}
			if e.Kind == EvReady && m.deferred {
				continue // the node begins a deferred transaction before the backend is ready
			}
			e.Unannounced = e.Unannounced && !m.deferred
			if e.Kind == EvBegan || e.Kind == EvRequest && r.IntN(4) == 0 {
				e.Transaction = 1 + r.Uint64N(2)
			}
			before := *m
			if e.Kind == EvGranted {
				if m.stage != Waiting {
					continue // the bucket grants a backend only on request
				}
				holds = true
			}
			d := m.Step(e)
			if d.Release {
				if !holds {
					t.Fatalf("seed %d: %v after %+v gives back what it has not", seed, d, e)
				}
				holds = false
				if d.How == bucket.Known && !m.Free() {
					t.Fatalf("seed %d: %v after %+v: state goes to others", seed, d, e)
				}
				if d.How == bucket.Known && (before.stage == Running || before.stage == Concluding) && e.Kind != EvDone {
					t.Fatalf("seed %d: %v after %+v in the middle of a response", seed, d, e)
				}
			}
			if m.hasBackend != holds {
				t.Fatalf("seed %d: held is %v after %+v (%v)", seed, m.hasBackend, e, d)
			}
			if m.stage == Idle && !m.hasBackend && m.Open() {
				t.Fatalf("seed %d: a transaction without a backend after %+v", seed, e)
			}
			if m.deferred && m.Open() {
				t.Fatalf("seed %d: two transactions after %+v", seed, e)
			}
			if m.stage == Over && holds {
				t.Fatalf("seed %d: ended with a backend after %+v (%v)", seed, e, d)
			}
		}
	}
}
