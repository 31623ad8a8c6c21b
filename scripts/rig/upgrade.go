package rig

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
)

// Upgrade runs `sluice upgrade` against the node, which starts the same binary
// again, and waits until the new version is ready. The old version may still be
// serving then. Outside loopback it needs Options.AdminToken.
func (n *Node) Upgrade(ctx context.Context) error { return n.UpgradeWith(ctx) }

// UpgradeWith is Upgrade with more flags.
func (n *Node) UpgradeWith(ctx context.Context, flags ...string) error {
	o := n.cluster.opts
	return upgrade(ctx, o.Sluice, n.Addr(n.Ports.Health), o.AdminToken, flags)
}

// Upgrade runs `sluice upgrade` against the node, and waits until its new process is ready.
func (l *Launcher) Upgrade(ctx context.Context, flags ...string) error {
	return upgrade(ctx, l.Binary, l.Addr(l.Ports.Health), l.adminToken(), flags)
}

func upgrade(ctx context.Context, binary, address, token string, flags []string) error {
	cmd := exec.CommandContext(ctx, binary, "upgrade", "--address", address, "--timeout", "90s")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = append(environment(), "SLUICE_ADMIN_TOKEN="+token)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
