package logfile

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestABlockedStreamDropsAndCountsLines(t *testing.T) {
	r, pipe := io.Pipe()
	missing := 0
	w := Stream(pipe, func(problem string) {
		var n int
		if _, err := fmt.Sscanf(problem, "lines missing from the log: %d", &n); err != nil {
			t.Error(problem)
		}
		missing += n
	})
	const size, lines = 1024, 3 * maxPending / 1024
	for range lines { // nobody reads yet
		fmt.Fprintln(w, strings.Repeat("x", size-1))
	}
	go func() {
		<-w.Close()
		_ = pipe.Close()
	}()
	n, err := io.Copy(io.Discard, r)
	if err != nil || missing == 0 || int(n)/size+missing != lines {
		t.Errorf("%d bytes written and %d lines reported missing, of %d lines: %v", n, missing, lines, err)
	}
}
