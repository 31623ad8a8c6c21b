package console_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

type nodeWithDeadPeer struct{ console.Node }

func (nodeWithDeadPeer) Vacate(string, string) error { return errors.New("no confirmation from c") }

func TestErrorsInBatch(t *testing.T) {
	const unconfirmed, skipped = "no confirmation from c", `Not run: "RESUME b1". Still paused on this node: bucket "b1"`
	for _, tc := range []struct {
		batch  string
		cause  refusal.Cause
		paused int64
		words  []string
	}{
		{"PAUSE b1; RECONNECT b1; RESUME b1", refusal.BadCommand, 0, []string{unconfirmed, "The rest of the batch was run"}},
		{"PAUSE b1; RECONNECT b1; RECONNECT; RESUME b1", refusal.BadCommand, 0, []string{unconfirmed}},
		{"PAUSE b1; RECONNECT b9; RESUME b1", refusal.BadCommand, 1, []string{"unknown bucket", skipped}},
		{"PAUSE b1; RECONNECT b1; RELOAD; RESUME b1", refusal.NotAllowed, 1, []string{"requires the role", skipped, unconfirmed}},
		{"PAUSE b9; FLEET RESUME b9", refusal.BadCommand, 0, []string{`Not run: "FLEET RESUME b9". Nothing is paused`}},
	} {
		t.Run(tc.batch, func(t *testing.T) {
			t.Parallel()
			n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
			a := console.Run(t.Context(), t.Context(), nodeWithDeadPeer{}, n.Status(), slog.New(slog.DiscardHandler), "ops", configs.RoleOperator, "", tc.batch)
			if a.Err == nil || a.Err.Cause != tc.cause {
				t.Fatalf("got %v, want %v", a.Err, tc.cause)
			}
			for _, words := range tc.words {
				if !strings.Contains(a.Err.Detail, words) {
					t.Errorf("%q lacks %q", a.Err.Detail, words)
				}
			}
			nodetest.Eventually(t, "the bucket has its final state", func() bool { return n.Gauges().Paused.Load() == tc.paused })
		})
	}
}
