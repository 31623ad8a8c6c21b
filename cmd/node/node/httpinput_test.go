package node_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/sandbox"
)

func TestAStalledHTTPBodyIsClosed(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
		for _, c := range []struct{ port, request, body string }{
			{"health", "GET /health/ready", "Content-Length: 10\r\n\r\nab"},
			{"health", "POST /debug/console", "Content-Length: 10\r\n\r\nab"},
			{"health", "POST /missing", "Transfer-Encoding: chunked\r\n\r\n5\r\nab"},
			{"metrics", "GET /metrics", "Content-Length: 10\r\n\r\nab"},
		} {
			conn, err := testnet.DialHook(t)(t.Context(), "tcp", n.Addr(c.port).String())
			if err != nil {
				t.Fatal(err)
			}
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
			if _, err = io.WriteString(conn, c.request+" HTTP/1.1\r\nHost: localhost\r\n"+c.body); err == nil {
				_, err = io.Copy(io.Discard, conn)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the connection is still open after a minute", c.request)
			}
			conn.Close()
		}
	})
}

func TestTheConsoleRefusesTooMuch(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1")))
		console := n.Conn(t, "sluice", "user", configs.RoleAdmin)
		for want, batch := range map[string]string{
			"at most 64 KiB": "PAUSE b1" + strings.Repeat(" ", 40_000),
			"exceed 64 MiB":  strings.Repeat("SHOW CONFIG;", 2700),
		} {
			if _, err := console.ExecContext(t.Context(), batch); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
			executeAll(t, console, "SHOW VERSION")
		}
		if n.Status().Buckets()[0].Gauges.Paused.Load() != 0 {
			t.Error("a command of the refused request has run")
		}
	})
}
