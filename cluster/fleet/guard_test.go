package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

func discard(configs.Log) *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestGuardWithBadOrders(t *testing.T) {
	for _, text := range []string{"", "{", `{"state":7}`} {
		if err := Guard(t.Context(), strings.NewReader(text), discard); err == nil || !strings.Contains(err.Error(), "read instructions") {
			t.Errorf("%q: %v", text, err)
		}
	}
	// Run the guard as a user would, without the descriptor that a node passes.
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, exe, "guard")
	cmd.Stdin = strings.NewReader("{}")
	var out bytes.Buffer
	cmd.Stderr = &out
	if err := cmd.Run(); err == nil || !strings.Contains(out.String(), "guard:") {
		t.Errorf("run by hand: %v, %s", err, &out)
	}
}

// A guard uses the last instructions that it received completely.
func TestGuardTakesTheLastOrder(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "first", `{"state":"second"}`: "second", `{"state":"second"}{"state":"third"}`: "third", `{"state":"second"}{"state":"thi`: "second",
	} {
		if got := <-lastInstructions(json.NewDecoder(strings.NewReader(text)), guardInstructions{State: "first"}); got.State != want {
			t.Errorf("%s: %s, want %s", text, got.State, want)
		}
	}
}
