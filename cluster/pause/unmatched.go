package pause

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
)

// warnOfUnmatched warns of each pause that selects no connected client. Such a pause completes at once, although a
// mistyped name leaves the intended clients running.
func (p *Pauses) warnOfUnmatched(ctx context.Context, b batch) {
	hasClients := func(n NodeResult) bool { return n.Active+n.Waiting+n.Holding > 0 }
	b = b.only(func(o *Outcome) bool { return o.Warning == "" && !slices.ContainsFunc(o.Nodes, hasClients) })
	if len(b) == 0 {
		return
	}
	logins, silent := p.clientLogins(ctx, b.pauses())
	for _, o := range b {
		switch {
		case silent != "" || len(logins[o.Pause]) > 0:
		case o.Kind == session.PauseDatabase: // a mapping has the name, and scripts that move tenants stop at a warning
			o.Note = describeUnmatched(o.Pause)
		default:
			o.Warning = describeUnmatched(o.Pause)
		}
	}
}

func describeUnmatched(p session.Pause) string {
	text := fmt.Sprintf("no connected client matches %v, so only later logins are paused. If you expected clients, check the name with FLEET SHOW CLIENTS", p)
	if strings.ContainsAny(p.Name, "*%?") {
		text += "; a pause has no wildcards"
	}
	return text
}
