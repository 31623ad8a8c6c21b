package console

import (
	"errors"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/routing/directory"
)

// Reloaded is the result of a reload.
type Reloaded struct {
	Changed      []string
	NeedsRestart []string // changed keys that keep their old value
	Warnings     []string // only warnings that the previous configuration did not have
}

// parseReload parses [FALLBACKS count] [REDIRECT 'token', ...].
func parseReload(args []token) (fallbacks int, redirects []string, ok bool) {
	if len(args) >= 2 && args[0].is("FALLBACKS") {
		if fallbacks, _ = strconv.Atoi(args[1].text); fallbacks <= 0 { // 0 if it is not a number
			return 0, nil, false
		}
		args = args[2:]
	}
	for separator := "REDIRECT"; len(args) >= 2 && args[0].is(separator) && args[1].quoted && strings.Contains(args[1].text, "="); separator = "," {
		redirects = append(redirects, args[1].text)
		args = args[2:]
	}
	return fallbacks, redirects, len(args) == 0
}

// reload runs RELOAD.
func (o *operator) reload(args []token) (status.Table, *refusal.Error) {
	fallbacks, redirects, ok := parseReload(args)
	if !ok {
		return status.Table{}, badCommand(`RELOAD: unexpected text after "RELOAD"; only FALLBACKS and a number of names may follow, and REDIRECT and a list such as 'erp1=sql2', 'erp2=sql1'`)
	}
	r, err := o.node.ReloadAndDescribe(fallbacks, redirects...)
	if errors.Is(err, directory.ErrStale) || errors.Is(err, fleet.ErrRedisRejected) || errors.Is(err, ErrPreviousNotReloaded) {
		return status.Table{}, badCommand("RELOAD incomplete: %v", err)
	} else if err != nil {
		return status.Table{}, badCommand("RELOAD failed, keeping the current configuration: %s", strings.TrimSpace(err.Error()))
	}
	t := status.NewTable("result", "changed", "needs_restart", "warnings")
	t.Add("reloaded"+o.describePendingRemovals(), status.JoinList(r.Changed), status.JoinList(r.NeedsRestart), status.JoinList(r.Warnings))
	return t, nil
}
