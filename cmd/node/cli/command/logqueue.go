package command

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/logfile"
)

// logCloseTimeout is how long an ending process waits for a blocked log.
const logCloseTimeout = 2 * time.Second

// logQueue stands between a process and its standard error, so that a reader that stalls or exits
// cannot stop the process.
type logQueue struct {
	*logfile.Writer
	log    atomic.Pointer[slog.Logger] // reports lost lines
	closed sync.Once
}

func newLogQueue(w io.Writer) *logQueue {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // otherwise a closed pipe ends the process
	q := new(logQueue)
	q.Writer = logfile.Stream(w, func(problem string) {
		if log := q.log.Load(); log != nil {
			log.Warn("log lines were lost", "why", problem)
		}
	})
	return q
}

// logger returns a logger that writes to the queue.
func (q *logQueue) logger(c configs.Log) *telemetry.Logger {
	l := telemetry.NewLogger(q, c)
	q.log.Store(l.Logger)
	return l
}

// close waits for the queued lines to be written. It may be called twice.
func (q *logQueue) close() {
	q.closed.Do(func() {
		select {
		case <-q.Close():
		case <-time.After(logCloseTimeout):
		}
	})
}
