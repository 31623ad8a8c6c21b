package node_test

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/configs"
)

// offerOf returns what an old process with configuration c tells its successor.
func offerOf(c *configs.Config) map[string]any {
	return map[string]any{"layout": upgrade.LayoutOf(c), "programs": []map[string]any{{"pid": 1, "version": "0.20.0"}}}
}

func TestSuccessorThatCannotStartReportsWhy(t *testing.T) {
	t.Parallel()
	c, missing := nodetest.Config(), filepath.Join(t.TempDir(), "missing.pem")
	c.TLS.Mode, c.TLS.CertFile, c.TLS.KeyFile = configs.TLSOn, missing, missing
	near, far := net.Pipe()
	old, next := handover.NewLink(near), handover.NewLink(far)
	defer old.Close()
	defer next.Close()
	reported := make(chan error, 1)
	go func() { reported <- old.Step(t.Context(), "prepare", offerOf(c)) }()
	_, failure := node.TakeOver(t.Context(), &handover.Predecessor{Connection: handover.Connection{Link: next}}, func() (*configs.Config, node.Options, error) {
		return c, node.Options{Log: telemetry.NewLogger(io.Discard, c.Log)}, nil
	})
	if err := <-reported; failure == nil || err == nil || !strings.Contains(err.Error(), "missing.pem") {
		t.Errorf("the new process failed with %v, and the old one learned: %v", failure, err)
	}
}

// Nobody serves the ports meanwhile, so a wait for the ledger would only delay the node's restart.
func TestSuccessorGivesUpWhenTheOldProcessDies(t *testing.T) {
	t.Parallel()
	c := nodetest.Config()
	near, far := net.Pipe()
	old, next := handover.NewLink(near), handover.NewLink(far)
	defer old.Close()
	defer next.Close()
	handover.Handle(old, "ledger", func(context.Context, any) (any, error) { return nil, near.Close() })
	old.Serve()
	go func() { _ = old.Step(t.Context(), "prepare", offerOf(c)) }()
	ctx, cancel := context.WithTimeout(t.Context(), upgrade.StartTimeout/2)
	defer cancel()
	_, err := node.TakeOver(ctx, &handover.Predecessor{Connection: handover.Connection{Link: next}}, func() (*configs.Config, node.Options, error) {
		return c, node.Options{Log: telemetry.NewLogger(io.Discard, c.Log)}, nil
	})
	if !errors.Is(err, handover.ErrClosed) || ctx.Err() != nil {
		t.Errorf("the new process ended with %v, and its context with %v", err, ctx.Err())
	}
}
