// Package logfile writes a log to a stream or a file of limited size, without ever delaying its caller.
//
// Rotation libraries rename the file, and lose every line while that fails. On Windows it fails for
// as long as a viewer has the file open, so this package then copies and truncates the file instead.
package logfile

import (
	"bytes"
	"fmt"
	"sync"
)

// maxPending is how many bytes may wait to be written. Further lines are dropped and counted.
const maxPending = 4 << 20

// destination is a file or a stream.
type destination interface {
	write(lines []byte) (int, error)
	close()
}

// Writer queues lines for a goroutine that writes them to their destination.
type Writer struct {
	to     destination
	name   string
	report func(problem string)
	wake   chan struct{}
	done   chan struct{}

	mu      sync.Mutex
	pending []byte
	dropped int // number of dropped lines
	closed  bool
}

// Open returns a Writer that appends to the file at path. When the file reaches maxSize bytes, its
// content moves to a file with a timestamp in its name. keep is the number of such files to retain.
//
// The Writer calls report when writes begin to fail. It calls report again when they recover, with the
// number of lost lines.
func Open(path string, maxSize int64, keep int, report func(problem string)) *Writer {
	f := newFile(path, maxSize, keep)
	return start(&f, path, report)
}

func start(to destination, name string, report func(problem string)) *Writer {
	w := &Writer{to: to, name: name, report: report, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go w.run()
	return w
}

// Write queues complete lines. It never fails.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return len(p), nil
	}
	if len(w.pending)+len(p) > maxPending {
		w.dropped += countLines(p)
	} else {
		w.pending = append(w.pending, p...)
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return len(p), nil
}

// Close returns a channel that is closed when the queued lines have been written. It must be called
// only once.
func (w *Writer) Close() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	close(w.wake)
	return w.done
}

func (w *Writer) run() {
	defer close(w.done)
	defer w.to.close()
	lost, failing := 0, false
	for range w.wake {
		w.mu.Lock()
		batch := w.pending
		lost += w.dropped
		w.pending, w.dropped = nil, 0
		w.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		n, err := w.to.write(batch)
		lost += countLines(batch[n:])
		switch {
		case err != nil && !failing:
			w.report(fmt.Sprintf("failed to write the log; lines are dropped until it works again: %v", err))
		case err == nil && lost > 0:
			w.report(fmt.Sprintf("lines missing from %s: %d", w.name, lost))
			lost = 0
		}
		failing = err != nil
	}
}

func countLines(p []byte) int { return bytes.Count(p, []byte("\n")) }
