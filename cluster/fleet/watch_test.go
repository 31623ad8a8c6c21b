package fleet

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

const (
	originalSession limits.Session = "node#a/1"
	deadSession     limits.Session = "node#b/1"
)

// timedLedger is a fake ledger whose list is a function of the time since its start. An empty reply is a failure.
type timedLedger struct {
	start time.Time
	list  func(at time.Duration) limits.Reply

	mu    sync.Mutex
	ended []limits.Session
}

func (l *timedLedger) Do(_ context.Context, op limits.Op) (limits.Reply, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.list(time.Since(l.start))
	if r.Status == "" {
		return r, errors.New("no answer")
	}
	if leave, ok := op.(limits.Leave); ok && r.Status == limits.OK {
		l.ended = append(l.ended, leave.Session)
	}
	return r, nil
}

// listing returns a list in which only s is ever renewed.
func listing(epoch uint64, s limits.Session, renewals time.Duration) limits.Reply {
	return limits.Reply{Status: limits.OK, Epoch: limits.Epoch{N: epoch}, Sessions: map[limits.Session]limits.State{
		deadSession: {Renewals: 7}, s: {Renewals: uint64(renewals)},
	}}
}

func renewedEvery(d time.Duration) func(time.Duration) limits.Reply {
	return func(at time.Duration) limits.Reply { return listing(1, originalSession, at/d) }
}

func TestSessionsFromAnotherBootAreWatched(t *testing.T) {
	const beat, outage = 3 * time.Second, time.Minute
	silent := renewedEvery(time.Hour)
	after := func(first limits.Reply, then func(time.Duration) limits.Reply) func(time.Duration) limits.Reply {
		return func(at time.Duration) limits.Reply {
			switch {
			case at < time.Second:
				return silent(at)
			case at < outage:
				return first
			}
			return then(at - outage)
		}
	}
	known := watchRecord{Version: watchVersion, Period: 2 * beat}
	for name, tc := range map[string]struct {
		watch  watchRecord
		loan   time.Duration
		list   func(time.Duration) limits.Reply
		heard  func(time.Duration) peerHeartbeats
		spared bool
		took   time.Duration
	}{
		"reboot":                  {watch: known, list: silent, took: 2 * beat},
		"reboot with longer wait": {watch: known, loan: 10 * time.Second, list: silent, took: 11 * time.Second},
		"copy":                    {watch: known, list: renewedEvery(beat), spared: true, took: 2 * beat},
		"late renewal":            {watch: known, loan: 10 * time.Second, list: renewedEvery(11 * time.Second), spared: true, took: 11 * time.Second},
		"longer heartbeat":        {watch: watchRecord{Version: watchVersion, Period: 30 * time.Second}, list: renewedEvery(15 * time.Second), spared: true, took: 30 * time.Second},
		"older release":           {list: renewedEvery(15 * time.Second), spared: true, took: 16 * time.Second},
		"reboot without Redis":    {watch: known, list: after(limits.Reply{}, silent), took: outage + 2*beat},
		"copy without Redis":      {watch: known, list: after(limits.Reply{}, renewedEvery(beat)), spared: true, took: outage + 2*beat},
		"copy with empty Redis":   {watch: known, list: after(limits.Reply{Status: limits.Empty}, renewedEvery(beat)), spared: true, took: outage + 2*beat},
		"new epoch": {watch: known, took: 5*time.Second + 2*beat, list: func(at time.Duration) limits.Reply {
			if at < 5*time.Second {
				return silent(at)
			}
			return limits.Reply{Status: limits.OK, Epoch: limits.Epoch{N: 2}, Missing: []limits.Session{originalSession, deadSession}}
		}},
		"original has a new session": {watch: known, spared: true, took: 2 * beat, list: func(at time.Duration) limits.Reply {
			return listing(1, "node#a/2", at/beat)
		}},
		"original reaches only witnesses": {watch: known, list: silent, spared: true, took: 2 * beat, heard: func(at time.Duration) peerHeartbeats {
			return peerHeartbeats{"witness#1", map[limits.Session]uint64{originalSession: uint64(at / beat), deadSession: 9}}
		}},
		"one witness missed the last heartbeat": {watch: known, list: silent, took: 2 * beat, heard: func(at time.Duration) peerHeartbeats {
			if at < beat {
				return peerHeartbeats{"witness#1", map[limits.Session]uint64{originalSession: 8}}
			}
			return peerHeartbeats{"witness#2", map[limits.Session]uint64{originalSession: 9}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				l, heartbeats := &timedLedger{start: time.Now(), list: tc.list}, make(chan peerHeartbeats, 1)
				d := deathReporter{
					ledger: l, params: limits.Params{Hold: 45 * time.Second, Heartbeat: beat, Loan: tc.loan},
					log: slog.New(slog.NewTextHandler(&log, nil)), heartbeats: heartbeats,
				}
				if tc.heard != nil {
					d.askWitnesses = func() { heartbeats <- tc.heard(time.Since(l.start)) }
				}
				want := []limits.Session{originalSession, deadSession}
				if err := d.report(t.Context(), stateRecord{Boot: "another", Sessions: want, Watch: tc.watch}); err != nil {
					t.Fatal(err)
				}
				if tc.spared {
					want = want[1:]
				}
				if took := time.Since(l.start); !slices.Equal(l.ended, want) || took != tc.took {
					t.Errorf("ended %v after %v, want %v after %v", l.ended, took, want, tc.took)
				}
				if n := strings.Count(log.String(), "still running"); n != 2-len(want) {
					t.Errorf("log: %s", &log)
				}
			})
		})
	}
}

// writeCopiedState writes a state file as a node with the given heartbeat interval on another machine does.
func writeCopiedState(t *testing.T, c configs.Config, path string, heartbeat time.Duration, sessions ...limits.Session) {
	t.Helper()
	c.Redis.HeartbeatInterval, c.Pool.ServerKeepAlive = heartbeat, 0
	s, err := openState(&c, path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	s.record.Boot = "another"
	if err := s.remember(sessions, 0); err != nil {
		t.Fatal(err)
	}
}

// A copy writes the original's sessions to its file under its own boot ID. If it crashes during the watch, its guard
// and its next process must still watch them, and for as long as the original's heartbeat requires.
func TestCopyThatCrashesDuringTheWatch(t *testing.T) {
	const slow = 15 * time.Second
	c := stateConfig(t)
	c.Limits.LoanTime, c.Pool.ServerKeepAlive = 0, 0
	writeCopiedState(t, *c, statePath(c), slow, originalSession)
	for range 2 {
		s := mustOpenState(t, c)
		if err := s.remember([]limits.Session{deadSession}, 0); err != nil {
			t.Fatal(err)
		}
		s.close()
		r := readRecordedState(t, c)
		r.PID = 0 // the process has exited
		synctest.Test(t, func(t *testing.T) {
			l := &timedLedger{start: time.Now(), list: renewedEvery(slow)}
			if err := reportDeath(t.Context(), l, r, 0, slog.New(slog.DiscardHandler)); err != nil {
				t.Fatal(err)
			}
			if slices.Contains(l.ended, originalSession) || !slices.Contains(l.ended, deadSession) {
				t.Errorf("ended: %v", l.ended)
			}
		})
	}
}

func TestAllStateFilesAreWatchedAtOnce(t *testing.T) {
	c := stateConfig(t)
	c.Limits.LoanTime = 0
	beat, paths := c.Redis.HeartbeatInterval, statePaths(c)
	writeCopiedState(t, *c, paths[0], beat, originalSession)
	writeCopiedState(t, *c, paths[1], beat, deadSession, "node#a/0")
	writeCopiedState(t, *c, paths[2], beat, "node#c/1")
	s := mustOpenState(t, c)
	synctest.Test(t, func(t *testing.T) {
		l := &timedLedger{start: time.Now(), list: renewedEvery(beat)}
		f := &Fleet{ledger: l, log: slog.New(slog.DiscardHandler), ctx: t.Context()}
		f.releaseOtherStateFiles(c)
		s.reportPredecessorExit(f.ctx, f)
		f.background.Wait()
		slices.Sort(l.ended)
		if took := time.Since(l.start); took != 2*beat || !slices.Equal(l.ended, []limits.Session{deadSession, "node#c/1"}) {
			t.Errorf("ended %v after %v", l.ended, took)
		}
	})
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := readState(bytes.NewReader(b)); err != nil || len(r.Sessions)+len(r.Watch.Sessions) > 0 {
			t.Errorf("%s has %+v, %v", path, r, err)
		}
	}
}
