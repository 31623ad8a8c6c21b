package gossip

import (
	"context"
	"log"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

// logAdapter converts memberlist's log lines to slog records. Lines that indicate a
// foreign or misconfigured neighbor become problems, because memberlist has no other
// way to report them.
type logAdapter struct {
	log  *slog.Logger
	note func(kind Kind, subject, text string)

	mu     sync.Mutex
	window time.Time
	lines  int
}

// linesPerWindow limits the records above debug level per logWindow, because an
// outsider can make memberlist log a line for every packet.
const (
	logWindow      = 10 * time.Second
	linesPerWindow = 20
)

func libraryLogger(l *slog.Logger, note func(kind Kind, subject, text string)) *log.Logger {
	return log.New(&logAdapter{log: l, note: note}, "", 0)
}

// logPatterns maps substrings of memberlist's log lines to problems.
var logPatterns = []struct {
	piece string
	kind  Kind
	text  string
}{
	{`unacceptable label ""`, NotPeer, "sent a message without a cluster name, so it is not a member"},
	{"unacceptable label", OtherCluster, "uses a different cluster name"},
	{"Decrypt packet failed", OtherKey, "sent a message that this node's secret key cannot decrypt"},
	{"could decrypt the message", OtherKey, "sent a message that this node's secret key cannot decrypt"},
	{"remote state is encrypted and encryption is not configured", OtherKey, "uses encryption, but this node has no secret key"},
	{"encryption is configured but remote state is not encrypted", OtherKey, "does not use encryption, but this node has a secret key"},
	{"handler queue full", Overloaded, "gossip receive queue overflowed, and messages were dropped"},
	{"over TCP but UDP probes failed", PacketsBlocked, "is reachable by TCP but not by UDP"},
}

func classifyLine(line string) (kind Kind, text string, ok bool) {
	for _, s := range logPatterns {
		if strings.Contains(strings.ToLower(line), strings.ToLower(s.piece)) {
			return s.kind, s.text, true
		}
	}
	return "", "", false
}

// Write implements io.Writer; log.Logger calls it once for a line.
func (w *logAdapter) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	level := slog.LevelInfo
	if rest, ok := strings.CutPrefix(line, "["); ok {
		if name, text, ok := strings.Cut(rest, "] "); ok {
			line, level = strings.TrimPrefix(text, "memberlist: "), levelOf(name)
		}
	}
	if kind, text, ok := classifyLine(line); ok {
		// A line about our own join attempt names no remote node or host; joinMissing
		// reports failed joins.
		if subject := subjectOf(kind, line); subject != "" || kind == Overloaded {
			w.note(kind, subject, strings.TrimSpace(subject+" "+text))
		}
		level = slog.LevelDebug // the problem is logged separately
	}
	if strings.HasPrefix(line, "ignoring alive message") {
		level = slog.LevelDebug // NotifyAlive has recorded a problem for this
	}
	ctx := context.Background()
	if w.log.Enabled(ctx, level) && (level <= slog.LevelDebug || w.withinRateLimit()) {
		w.log.Log(ctx, level, "memberlist", "says", sanitize(line))
	}
	return len(p), nil
}

// levelOf lowers memberlist's log levels. memberlist logs an error for any packet that could not be
// sent or read, which the protocol tolerates.
func levelOf(name string) slog.Level {
	switch name {
	case "ERR", "ERROR":
		return slog.LevelWarn
	case "WARN", "INFO":
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

func (w *logAdapter) withinRateLimit() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.window) > logWindow {
		w.window, w.lines = now, 0
	}
	w.lines++
	return w.lines <= linesPerWindow
}

// subjectOf extracts a line's subject: a node name, or the host after "from=". The port
// is dropped, because an ephemeral port would make each line a new problem.
func subjectOf(kind Kind, line string) string {
	switch kind {
	case Overloaded:
		return ""
	case PacketsBlocked:
		_, name, _ := strings.Cut(line, "connect to ")
		name, _, _ = strings.Cut(name, " over TCP")
		return sanitize(name)
	}
	_, from, ok := strings.Cut(line, "from=")
	if !ok {
		return ""
	}
	from, _, _ = strings.Cut(from, " ")
	if host, _, err := net.SplitHostPort(from); err == nil {
		return host
	}
	return sanitize(from)
}
