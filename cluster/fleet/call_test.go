package fleet_test

import (
	"context"
	"errors"
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestCallAll(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 4)
	r.Key = "MDEyMzQ1Njc4OWFiY2RlZg=="
	r.StartAll("node-1", "node-2", "node-3")
	first := r.Nodes[0].Fleet()
	for _, n := range r.Nodes[:2] {
		n.Fleet().Handle("echo", func(_ context.Context, from string, payload []byte) ([]byte, error) {
			if len(payload) == 0 {
				return nil, errors.New("empty")
			}
			return append([]byte(from), payload...), nil
		})
	}
	got := first.CallAll(t.Context(), "echo", []byte("\x00!"))
	if len(got) != 3 || !got[0].Self || string(got[0].Reply) != "node-1\x00!" || string(got[1].Reply) != "node-1\x00!" || !errors.Is(got[2].Err, fleet.ErrOlderVersion) {
		t.Errorf("results: %+v", got)
	}
	if got := fleet.Failures(first.CallAll(t.Context(), "echo", nil)); got != "node-1: empty; node-2: empty; node-3: runs an older version" {
		t.Error(got)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	returned := make(chan struct{})
	r.Nodes[1].Fleet().Handle("hang", func(context.Context, string, []byte) ([]byte, error) {
		cancel()
		<-returned
		return nil, nil
	})
	got = first.CallAll(ctx, "hang", nil)
	close(returned)
	if !errors.Is(got[1].Err, fleet.ErrNoAnswer) {
		t.Errorf("a node that hangs: %v", got[1].Err)
	}
}
