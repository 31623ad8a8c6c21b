package fleetsummary

import (
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

// isPreviousProcess reports whether a row of SHOW HEALTH comes from a process that an upgrade has replaced.
func isPreviousProcess(health status.Row) bool { return health["previous_process"] != "" }

// addPreviousProcesses adds advice on the clients that upgrades have left in previous processes. Such clients do not
// count as a problem. It also adds any problems that a previous process reports.
func (s *summary) addPreviousProcesses(health []status.Row) {
	for _, r := range health {
		if !isPreviousProcess(r) || r["status"] == string(status.Draining) {
			continue
		}
		s.Advice = append(s.Advice, Advice{
			Node: r["node"], Text: r["previous_process"],
			Remedy: "FLEET SHOW PREVIOUS lists them. A node keeps up to two previous processes. With two, a further upgrade fails, unless --keep-clients=false disconnects the clients of the older one.",
		})
		s.setHealth(r["node"], s.node(r["node"]).Status, status.ProblemsOf(r))
	}
}

// addRelayAdvice lists the older processes that relay TLS for each node. Several processes of a node may report the same
// relay.
func (s *summary) addRelayAdvice(health []status.Row) {
	relays := map[string][]string{}
	for _, r := range health {
		if r["relays"] != "" {
			relays[r["node"]] = append(relays[r["node"]], status.SplitList(r["relays"])...)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(relays)) {
		slices.Sort(relays[node])
		s.Advice = append(s.Advice, Advice{
			Node: node, Text: "older processes that relay TLS: " + strings.Join(slices.Compact(relays[node]), ", "),
			Remedy: "Leave them running: each ends with its last client. FLEET SHOW PROCESSES counts their clients.",
		})
	}
}
