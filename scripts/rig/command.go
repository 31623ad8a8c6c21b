package rig

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
)

// Command runs a command of the binary against the node, and returns its output.
func (n *Node) Command(ctx context.Context, args ...string) ([]byte, error) {
	o := n.cluster.opts
	var problems bytes.Buffer
	cmd := exec.CommandContext(ctx, o.Sluice, append(args, "--address", n.Addr(n.Ports.Health))...)
	cmd.Env = append(environment(), "SLUICE_ADMIN_TOKEN="+o.AdminToken)
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(problems.Bytes()))
	}
	return out, nil
}
