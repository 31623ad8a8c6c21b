package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestDemoPoolsItsClients(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	r, w := io.Pipe()
	go func() {
		const line = "demo --pooling transaction --clients 6 --max-connections 3 --port 0 --http-port 0 --metrics-port 0"
		_ = w.CloseWithError(run(ctx, strings.Fields(line), w, io.Discard))
	}()
	lines, pooled := bufio.NewScanner(r), false
	for lines.Scan() {
		var clients, backends, rate int
		if _, err := fmt.Sscanf(lines.Text(), "clients %d server connections %d requests/s %d", &clients, &backends, &rate); err != nil {
			continue
		}
		if clients == 6 && backends > 0 && backends <= 3 && rate > 0 {
			pooled = true
			stop()
		}
	}
	if !pooled || lines.Err() != nil {
		t.Errorf("six clients shared the connections: %t; error: %v", pooled, lines.Err())
	}
}

func TestDemoClientsFitTheFileLimit(t *testing.T) {
	for files, want := range map[int]int{0: 1000, 64: 1, 1024: 388, 1 << 20: 1000} {
		if got := demoClientLimit(files, 20); got != want {
			t.Errorf("%d descriptors: %d clients, want %d", files, got, want)
		}
	}
}

func TestDelayedDemoClientReturnsToItsSchedule(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second, demoThinkTime + time.Second} {
		if pause := untilNextTurn(delay); pause <= 0 || pause > demoThinkTime || (delay+pause)%demoThinkTime != 0 {
			t.Errorf("after a delay of %v, the pause is %v", delay, pause)
		}
	}
}
