package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

func TestHealthCommand(t *testing.T) {
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	node := n.Addr("health").String()

	ask := func(args ...string) (string, error) {
		var out bytes.Buffer
		err := run(context.Background(), append([]string{"health"}, args...), &out, &out)
		return strings.TrimSpace(out.String()), err
	}
	good := func(args ...string) {
		t.Helper()
		if text, err := ask(args...); err != nil || text != "ok" {
			t.Errorf("health %q says %q and %v, want ok", args, text, err)
		}
	}
	bad := func(why string, args ...string) {
		t.Helper()
		if _, err := ask(args...); !errors.Is(err, errUnhealthy) || !strings.Contains(err.Error(), why) {
			t.Errorf("health %q gives the error %v, want one with %q", args, err, why)
		}
	}
	good("--address", node)
	good("--address", node, "--ready")
	if text, err := ask("--address", node, "--ready", "true"); err != nil || !strings.Contains(text, "--flag=true") || !strings.HasSuffix(text, "ok") {
		t.Errorf("a check with a word too many says %q and %v", text, err)
	}
	bad("deadline", "--address", silent.Addr().String(), "--timeout", "50ms")
	tx := nodetest.Begin(t, n.Open(t, "app1")) // the drain waits for this transaction
	nodetest.One[int](t, tx, "SELECT 1")
	drained := make(chan struct{})
	go func() { n.End(func() { n.Drain() }); close(drained) }()
	nodetest.Eventually(t, "the node drains", func() bool { return n.Status().Condition() == status.Draining })
	good("--address", node) // a draining node still passes the liveness check
	bad("draining", "--address", node, "--ready")
	if text, err := ask("--address", node, "--help"); err != nil || !strings.Contains(text, "Usage:") {
		t.Errorf("--help gives %q and %v", text, err)
	}
	if err := tx.Rollback(); err != nil {
		t.Error(err)
	}
	<-drained
}

// During an upgrade, the old version may still report that it is ready.
func TestUpgradeWaitsForTheNextProgram(t *testing.T) {
	asked := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			fmt.Fprintln(w, "ready")
			return
		}
		began := "2026-01-01T00:00:00Z"
		if asked++; asked > 3 {
			began = "2026-01-02T00:00:00Z"
		}
		fmt.Fprintf(w, `{"started": %q}`, began)
	}))
	defer s.Close()
	var out strings.Builder
	if err := run(t.Context(), []string{"upgrade", "--watch", "0", "--address", s.Listener.Addr().String()}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if asked != 4 || !strings.Contains(out.String(), "the new version is ready") {
		t.Errorf("after %d answers: %s", asked, out.String())
	}
}
