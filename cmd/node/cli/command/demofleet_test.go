package command

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

// cueWriter runs a callback when a given text is written.
type cueWriter struct {
	text string
	call func()
}

func (w cueWriter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(w.text)) {
		w.call()
	}
	return len(b), nil
}

// demoConfig configures demo nodes to log little and shut down quickly.
func demoConfig() *configs.Config {
	cfg := configs.Defaults()
	cfg.Proxy.ListenAddr, cfg.Proxy.AdminAddr = "127.0.0.1", "127.0.0.1"
	cfg.Proxy.ListenPort, cfg.Proxy.HealthCheckPort, cfg.Proxy.MetricsPort = 0, 0, 0
	cfg.TLS.Mode, cfg.Log.Level, cfg.ShutdownTimeout = configs.TLSOff, "error", 2*time.Second
	return cfg
}

// Nodes shut down quickly only if they can reach the ledger, so the demo must restart a stopped
// Redis before it exits.
func TestDemoEndsWithItsRedis(t *testing.T) {
	cfg := demoConfig()
	servers, err := startDemoServers(cfg, 4, 0)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	d, err := startDemoNodes(cfg, 1, cueWriter{"Redis stops", stop}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	d.runScenario(ctx, 0, time.Second)
	if c, err := net.Dial("tcp", d.redis.Addr()); err != nil {
		t.Error(err)
	} else {
		_ = c.Close()
	}
	d.close()
	for _, s := range servers {
		_ = s.Close()
	}
}
