package fleetsummary

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
)

func redisRejectsLogin(p status.Problem) bool {
	return strings.HasPrefix(p.Text, "ledger calls are failing") && (strings.Contains(p.Text, "WRONGPASS") || strings.Contains(p.Text, "NOAUTH"))
}

// ledgerRemedy explains one of a node's problems with the ledger in terms of Redis, and says what happens
// next. It returns "" for other problems. It matches the text, because older nodes report no kinds.
func ledgerRemedy(problem string, all []status.Problem) string {
	text, outside := strings.CutPrefix(problem, "not part of the fleet: ")
	state, found := strings.CutPrefix(text, "the ledger is ")
	switch {
	case !found:
		return ""
	case strings.HasPrefix(state, "recovering"):
		return "Redis is new or has lost data. The nodes rebuild the ledger automatically, and get no new slots until then."
	case slices.ContainsFunc(all, redisRejectsLogin):
		return "Redis is running, but rejects the login. Correct redis.username and redis.password, and reload."
	case outside:
		return "Restore Redis, or check the redis settings. The node cannot serve clients until then, and joins automatically."
	}
	return "Restore Redis, and do not restart nodes until then. Unless a majority of limits.witnesses is up, nodes disconnect their clients after limits.hold_time."
}
