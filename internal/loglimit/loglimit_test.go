package loglimit

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) expect(t *testing.T, text string, want int) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	if got := strings.Count(o.text.String(), text); got != want {
		t.Errorf("%q was logged %d times, want %d", text, got, want)
	}
}

func newLog(t *testing.T, level slog.Level) (*slog.Logger, *Handler, *output) {
	out := new(output)
	h := New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))
	t.Cleanup(h.Flush)
	return slog.New(h), h, out
}

func TestAFloodIsCountedWhenItHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _, out := newLog(t, slog.LevelInfo)
		for i := range 20868 {
			log.Warn("failed", "err", errors.New("full"), "attempt", i)
		}
		out.expect(t, "\n", maxIdentical)
		<-time.After(window)
		synctest.Wait()
		out.expect(t, fmt.Sprintf("attempt=20867 others_before=%d\n", 20868-maxIdentical-1), 1)
		log.Warn("failed", "err", errors.New("full"))
		out.expect(t, "\n", maxIdentical+2)
	})
}

func TestAFloodHidesNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _, out := newLog(t, slog.LevelInfo)
		for i := range 1000 {
			log.Info("left", "bucket", "busy", "reason", "timeout", "client", fmt.Sprint(i))
			log.Warn("failed", "err", errors.New("full"))
		}
		out.expect(t, "msg=left", maxPerGroup)
		for i := range 120 {
			log.With("bucket", fmt.Sprint("b", i)).Info("left", "reason", "timeout")
		}
		log.Info("left", "bucket", "busy", "reason", "killed")
		log.Warn("failed", "err", errors.New("rare"))
		for i := range 120 {
			out.expect(t, fmt.Sprintf("bucket=b%d ", i), 1)
		}
		out.expect(t, "killed", 1)
		out.expect(t, "rare", 1)
	})
}

func TestTheCallersCountsAreAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, h, out := newLog(t, slog.LevelInfo)
		for range maxIdentical + 3 {
			log.Info("left", countKey, 9)
		}
		h.Flush()
		out.expect(t, "msg=left others_before=29\n", 1)
	})
}

func TestMemoryIsBounded(t *testing.T) {
	log, h, out := newLog(t, slog.LevelInfo)
	for i := range 2 * maxGroups {
		log.Warn(fmt.Sprint("message ", i))
	}
	out.expect(t, "\n", 2*maxGroups)
	h.counts.mu.Lock()
	defer h.counts.mu.Unlock()
	if n := len(h.counts.groups); n > maxGroups {
		t.Errorf("%d groups", n)
	}
}

func TestRequestedLinesAreNeverOmitted(t *testing.T) {
	log, _, audit := newLog(t, slog.LevelInfo)
	verbose, _, debug := newLog(t, slog.LevelDebug)
	for range 200 {
		Unlimited(log.With("node", "a")).Info("command")
		verbose.Warn("failed")
	}
	audit.expect(t, "msg=command node=a", 200)
	debug.expect(t, "failed", 200)
}
