package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

func stateConfig(t *testing.T) *configs.Config {
	c := configs.Defaults()
	c.Proxy.InstanceID, c.Limits.StateDir = "node/1", t.TempDir()
	return c
}

func mustOpenState(t *testing.T, c *configs.Config) *stateFile {
	t.Helper()
	s, err := openState(c, statePath(c))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

// readRecordedState returns the state record as a guard would read it.
func readRecordedState(t *testing.T, c *configs.Config) stateRecord {
	t.Helper()
	f, err := os.Open(statePath(c))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := readState(f)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestStateOfANodeInOrder(t *testing.T) {
	c := stateConfig(t)
	s := mustOpenState(t, c)
	if r := readRecordedState(t, c); r.PID != os.Getpid() || r.Started == 0 || r.Boot == "" || len(r.Sessions) != 0 {
		t.Errorf("at first: %+v", r)
	}
	if filepath.Dir(s.path) != c.Limits.StateDir {
		t.Errorf("a name with a slash leads to %s", s.path)
	}
	if err := s.remember([]limits.Session{"a-session-with-a-long-name", "another"}, time.Hour); err != nil {
		t.Fatal(err)
	}
	// This record is shorter than the one that it overwrites.
	if err := s.remember([]limits.Session{"s"}, 0); err != nil {
		t.Fatal(err)
	}
	if r := readRecordedState(t, c); !slices.Equal(r.Sessions, []limits.Session{"s"}) || r.LentUntil != 0 || s.allReported() {
		t.Errorf("with a session: %+v", r)
	}
	s.clear()
	if r := readRecordedState(t, c); len(r.Sessions) != 0 || !s.allReported() {
		t.Errorf("after leaving: %+v", r)
	}
}

func TestNameIsTakenWhileTheProcessLives(t *testing.T) {
	c := stateConfig(t)
	s := mustOpenState(t, c)
	if _, err := openState(c, statePath(c)); !errors.Is(err, ErrNameTaken) || !strings.Contains(err.Error(), "node/1") {
		t.Errorf("a second one: %v", err)
	}
	s.close()
	mustOpenState(t, c)
}

func TestSuccessorFindsThePredecessor(t *testing.T) {
	c := stateConfig(t)
	first := mustOpenState(t, c)
	if err := first.remember([]limits.Session{"x", "y"}, 42*time.Hour); err != nil {
		t.Fatal(err)
	}
	first.close()
	second := mustOpenState(t, c)
	if p := second.predecessor; !slices.Equal(p.Sessions, []limits.Session{"x", "y"}) || p.LentUntil != 42*time.Hour || p.PID != os.Getpid() {
		t.Errorf("predecessor: %+v", p)
	}
	if err := second.remember([]limits.Session{"z"}, 0); err != nil {
		t.Fatal(err)
	}
	// If this process is killed now, the next one must report the sessions of both.
	if r := readRecordedState(t, c); !slices.Equal(r.Sessions, []limits.Session{"z", "x", "y"}) || r.LentUntil != 42*time.Hour {
		t.Errorf("recorded: %+v", r)
	}
	second.clear()
	if second.allReported() {
		t.Error("settled, though the ledger does not know of the predecessor's end")
	}
}

func TestPredecessorOfAnEarlierBoot(t *testing.T) {
	c := stateConfig(t)
	text := `{"pid":1,"started":1,"boot":"another","sessions":["x"],"lent_until_ns":9000000000000000000}`
	if err := os.WriteFile(statePath(c), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s := mustOpenState(t, c)
	p := s.predecessor
	if !slices.Equal(p.Sessions, []limits.Session{"x"}) {
		t.Errorf("predecessor: %+v", p)
	}
	if left := p.LentUntil - monotonic(); left < c.Limits.LoanTime-time.Second || left > c.Limits.LoanTime {
		t.Errorf("loans of before the boot are waited for for %v, loan_time is %v", left, c.Limits.LoanTime)
	}
	if p.PID != 0 {
		t.Error("a process of another boot is looked for in this one")
	}
}

// After a reboot, it is unknown whether the servers have noticed that the earlier connections are
// gone. On systems other than Linux, the same applies after every restart of the process.
func TestPredecessorOfAnEarlierBootKeepsItsSlotsForTheKeepAlive(t *testing.T) {
	c := stateConfig(t)
	keepAlive := monotonic() + time.Hour
	text := fmt.Sprintf(`{"boot":"another","sessions":["x"],"server_keep_alive_ns":%d}`, keepAlive)
	if err := os.WriteFile(statePath(c), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := mustOpenState(t, c).predecessor.LentUntil; got != keepAlive {
		t.Errorf("the slots are free %v after the boot, want %v", got, keepAlive)
	}
}

func TestDamagedStateFileIsNoObstacle(t *testing.T) {
	for _, text := range []string{"", "{", "null", `{"sessions":7}`, strings.Repeat("x", 1<<12), `{"pid":"one"}`} {
		c := stateConfig(t)
		if err := os.WriteFile(statePath(c), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := mustOpenState(t, c)
		if len(s.predecessor.Sessions) != 0 {
			t.Errorf("%.20q: predecessor %+v", text, s.predecessor)
		}
		if r := readRecordedState(t, c); r.PID != os.Getpid() {
			t.Errorf("%.20q: recorded %+v", text, r)
		}
	}
}

func TestStateFileThatCannotBe(t *testing.T) {
	c := stateConfig(t)
	c.Limits.StateDir = filepath.Join(c.Limits.StateDir, "missing")
	if _, err := openState(c, statePath(c)); err == nil || !strings.Contains(err.Error(), "limits.state_dir") {
		t.Errorf("a directory that is not there: %v", err)
	}
	c = stateConfig(t)
	elsewhere := filepath.Join(t.TempDir(), "victim")
	if err := os.WriteFile(elsewhere, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(elsewhere, statePath(c)); err != nil {
		t.Fatal(err)
	}
	if _, err := openState(c, statePath(c)); err == nil {
		t.Error("a link in a shared directory is followed")
	}
	if b, err := os.ReadFile(elsewhere); string(b) != "precious" || err != nil {
		t.Errorf("the file it leads to has %q, %v", b, err)
	}
}

// recordingLedger is a fake ledger that records which sessions were ended.
type recordingLedger struct {
	mu     sync.Mutex
	fail   int // how many calls get no reply
	refuse int // how many further calls get a reply other than OK
	ended  []limits.Session
}

func (d *recordingLedger) Do(_ context.Context, op limits.Op) (limits.Reply, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.fail > 0:
		d.fail--
		return limits.Reply{}, errors.New("no answer")
	case d.refuse > 0:
		d.refuse--
		return limits.Reply{Status: limits.Discont}, nil
	}
	if leave, ok := op.(limits.Leave); ok {
		d.ended = append(d.ended, leave.Session)
	}
	return limits.Reply{Status: limits.OK}, nil
}

func TestDeathIsReportedInTime(t *testing.T) {
	dead := stateRecord{PID: 1 << 30, Started: 1, Boot: bootID(), Sessions: []limits.Session{"x", "y"}}
	with := func(change func(*stateRecord)) stateRecord {
		r := dead
		change(&r)
		return r
	}
	const loan = 20 * time.Second
	for name, tc := range map[string]struct {
		record stateRecord
		ledger *recordingLedger
		least  time.Duration
		most   time.Duration
	}{
		"at once":             {record: dead, least: socketCloseDelay, most: socketCloseDelay},
		"after its loans":     {record: with(func(r *stateRecord) { r.LentUntil = monotonic() + 30*time.Second }), least: 30 * time.Second, most: 31 * time.Second},
		"of an earlier boot":  {record: with(func(r *stateRecord) { r.Boot, r.LentUntil = "other", monotonic()+time.Hour }), least: loan + socketCloseDelay, most: loan + socketCloseDelay},
		"ledger away":         {record: dead, ledger: &recordingLedger{fail: 4}, least: socketCloseDelay + 4*deathReportRetryDelay, most: socketCloseDelay + 4*deathReportRetryDelay},
		"ledger has no epoch": {record: dead, ledger: &recordingLedger{refuse: 2}, least: socketCloseDelay + 2*deathReportRetryDelay, most: socketCloseDelay + 2*deathReportRetryDelay},
		"number used again":   {record: with(func(r *stateRecord) { r.PID = os.Getpid() }), least: socketCloseDelay, most: socketCloseDelay},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ledger, start := cmp.Or(tc.ledger, &recordingLedger{}), time.Now()
				if err := reportDeath(t.Context(), ledger, tc.record, loan, slog.New(slog.DiscardHandler)); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(start); took < tc.least || took > tc.most {
					t.Errorf("reported after %v, want %v to %v", took, tc.least, tc.most)
				}
				if !slices.Equal(ledger.ended, dead.Sessions) {
					t.Errorf("ended: %v", ledger.ended)
				}
			})
		})
	}
}

func TestLiveProcessIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l recordingLedger
		alive := stateRecord{PID: os.Getpid(), Started: startedAt(os.Getpid()), Boot: bootID(), Sessions: []limits.Session{"x"}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := reportDeath(ctx, &l, alive, time.Second, slog.New(slog.DiscardHandler)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if len(l.ended) > 0 {
			t.Errorf("ended %v of a process that lives", l.ended)
		}
	})
}

// After an upgrade by exec, the predecessor has the PID of the running process.
func TestPredecessorInTheSameProcess(t *testing.T) {
	c := stateConfig(t)
	first := mustOpenState(t, c)
	if err := first.remember([]limits.Session{"x"}, 0); err != nil {
		t.Fatal(err)
	}
	first.close()
	second := mustOpenState(t, c)
	synctest.Test(t, func(t *testing.T) {
		var l recordingLedger
		f := &Fleet{ledger: &l, log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		second.reportPredecessorExit(ctx, f)
		f.background.Wait()
		if !slices.Equal(l.ended, []limits.Session{"x"}) || !second.allReported() {
			t.Errorf("ended: %v, settled: %v", l.ended, second.allReported())
		}
	})
}

func FuzzState(f *testing.F) {
	f.Add(`{"pid":1,"started":2,"boot":"b","sessions":["x"],"lent_until_ns":3}` + "\n" + `ns":9}`)
	f.Add("{}")
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = readState(strings.NewReader(text)) // may return an error, but must not panic
	})
}
