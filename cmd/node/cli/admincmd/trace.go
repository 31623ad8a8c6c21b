package admincmd

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/internal/sleep"
)

const tracePollInterval = 250 * time.Millisecond

// Trace streams the activity of a fleet's clients.
type Trace struct {
	Client  *adminclient.Client
	Timeout time.Duration // timeout for each fetch
	Filter  status.Filter
	JSON    bool
	Out     io.Writer

	started  map[string]bool   // nodes that have sent their start event
	failures map[string]string // each node's last error, so that it is printed once
}

// Follow prints lines until ctx ends.
func (t *Trace) Follow(ctx context.Context) error {
	t.started, t.failures = map[string]bool{}, map[string]string{}
	command, where := "FLEET TRACE t"+rand.Text(), t.Filter.Clause()
	for {
		if err := t.fetch(ctx, command+where); err != nil {
			if errors.Is(err, syscall.EPIPE) { // the reader has closed the pipe, as in `sluice trace | head`
				t.Out = io.Discard
				return t.fetch(ctx, command+" STOP"+where)
			}
			return err
		}
		if !sleep.For(ctx, tracePollInterval) {
			return t.fetch(ctx, command+" STOP"+where)
		}
	}
}

// fetch gets the next trace lines. It completes even if ctx ends, because nodes do not keep the
// lines that they have sent.
func (t *Trace) fetch(ctx context.Context, command string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), t.Timeout)
	defer cancel()
	tables, err := t.Client.Console(ctx, command)
	if err != nil {
		return err
	}
	var lines []line
	for _, table := range tables {
		for _, row := range table.Rows {
			if l := newLine(table, row); t.markGaps(l) {
				lines = append(lines, l)
			}
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.text("time"), b.text("time")) })
	out := bufio.NewWriter(t.Out)
	for _, l := range lines {
		if !t.JSON {
			fmt.Fprintln(out, status.Printable(l.String()))
		} else if err := json.NewEncoder(out).Encode(l); err != nil {
			return err
		}
	}
	return out.Flush()
}

// markGaps rewrites l as a "lost" event if it shows that trace lines are missing. That is so if l
// reports a node error, or if its node sends a second "start" event. The result tells whether to print
// l, and is false if the node's previous line had the same error.
func (t *Trace) markGaps(l line) bool {
	node, failure := l.text("node"), l.text(status.NodeError)
	previous := t.failures[node]
	t.failures[node] = failure
	switch {
	case failure != "":
		delete(l, status.NodeError)
		l["time"] = time.Now().UTC().Format(time.RFC3339Nano)
		l["event"] = "lost"
		l["reason"] = "no lines from this node: " + failure
		return failure != previous
	case l["event"] != "start":
	case t.started[node]:
		l["event"], l["reason"] = "lost", "the trace was interrupted by a slow reader or a restart, and continues here"
	default:
		t.started[node] = true
	}
	return true
}

// line has the values of a row by column, without NULLs.
type line map[string]any

func newLine(t status.Table, row []any) line {
	l := line{}
	for i, v := range row {
		if v != nil {
			l[t.Columns[i].Name] = v
		}
	}
	return l
}

func (l line) text(column string) string { return status.Text(l[column]) }

func (l line) String() string {
	at, _ := time.Parse(time.RFC3339Nano, l.text("time"))
	parts := []string{at.Local().Format("15:04:05.000"), l.text("node"), l.text("event")}
	for _, column := range []string{"client", "bucket", "database", "spid", "wait_ms", "server_ms", "rows", "error"} {
		if v := l.text(column); v != "" && v != "0" {
			parts = append(parts, column+"="+v)
		}
	}
	if why := l.text("wait_reason"); why != "" {
		parts = append(parts, "wait_reason=["+why+"]")
	}
	if batches := l.text("batches"); batches != "" {
		parts = append(parts, "batches=["+batches+"]")
	}
	for _, column := range []string{"reason", "statement"} {
		if v := l.text(column); v != "" {
			parts = append(parts, "|", v)
		}
	}
	return strings.Join(parts, " ")
}
