package console

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/refusal"
)

// confirmServer runs CONFIRM SERVER, with which an operator declares that a bucket's new address is a
// different server. Connections to other addresses then stop counting against the new one. The command
// must name the address, so that a node that still has the old configuration refuses it.
func (o *operator) confirmServer(args []token) (status.Table, *refusal.Error) {
	if len(args) != 2 {
		return status.Table{}, badCommand("CONFIRM SERVER requires a bucket and its new address, as in CONFIRM SERVER sales 'sql2:1433'")
	}
	b, err := o.bucket(args[0])
	if err != nil {
		return status.Table{}, err
	}
	c, _ := o.status.Config().Bucket(b.ID)
	configured := append([]string{c.Addr()}, c.FailoverHosts...)
	address := args[1].text
	if !slices.ContainsFunc(configured, func(a string) bool { return strings.EqualFold(a, address) }) {
		return status.Table{}, badCommand("bucket %s has the address %s, not %s; reload the configuration first", b.ID, strings.Join(configured, " or "), address)
	}
	return textResult(fmt.Sprintf("connections to other addresses that no longer count against %s: %d", address, b.Gauges.Census.Load().Declare(address))), nil
}
