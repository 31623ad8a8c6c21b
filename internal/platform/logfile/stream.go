package logfile

import (
	"bytes"
	"io"
)

// Stream returns a Writer for a destination that may block, such as a pipe. It calls report like
// Open. Closing the Writer does not close w.
func Stream(w io.Writer, report func(problem string)) *Writer {
	return start(stream{w}, "the log", report)
}

type stream struct{ w io.Writer }

// write writes each line separately. Other processes share the destination, and a pipe keeps only
// short writes in one piece.
func (s stream) write(p []byte) (written int, err error) {
	for line := range bytes.Lines(p) {
		n, err := s.w.Write(line)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

func (stream) close() {}
