package console

import (
	"errors"
	"strings"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/cmd/node/internal/directory"
	"sluice.internal/sluice.git/cmd/node/internal/status"
)

// Reloaded is what a reload did.
type Reloaded struct {
	Changed      []string
	NeedsRestart []string // changed keys that keep their old value
	Warnings     []string // that the previous configuration did not have
}

// reload runs RELOAD.
func (o *operator) reload() (status.Table, *refusal.Error) {
	r, err := o.node.ReloadAndDescribe()
	if errors.Is(err, directory.ErrStale) {
		return status.Table{}, badCommand("RELOAD incomplete: %v", err)
	} else if err != nil {
		return status.Table{}, badCommand("RELOAD failed, keeping the current configuration: %s", strings.TrimSpace(err.Error()))
	}
	t := status.NewTable("result", "changed", "needs_restart", "warnings")
	t.Add("reloaded"+o.missingNames(), status.JoinList(r.Changed), status.JoinList(r.NeedsRestart), status.JoinList(r.Warnings))
	return t, nil
}
