package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/platform/crashes"
)

// Process is one of a node's processes.
type Process struct {
	PID     int
	Version string
	Role    string // serving, previous or relay
	Clients int
}

// Lag is how the configuration of a previous process differs from that of the serving one.
type Lag struct {
	ReloadError string // why the previous process's last reload failed
	Held        int    // clients that wait, because the serving process routes them to another server
}

// problems returns the problem that l causes, if any. l may be nil.
func (l *Lag) problems() []Problem {
	if l == nil || l.Held == 0 {
		return nil
	}
	return []Problem{{Kind: "reload", Text: fmt.Sprintf(
		"clients that are held because the routes of the previous process are out of date: %d. Correct the files and reload, or find those clients in SHOW PREVIOUS and disconnect them with KILL", l.Held)}}
}

func showProcesses(_ context.Context, n *Node, _ Query) Table {
	t := NewTable("pid:i", "version", "role", "clients:i", "held:i", "reload_error")
	role, lag := "serving", cmp.Or(n.Lag.Load(), new(Lag))
	if n.Life.Phase().Replaced() {
		role = "previous"
	}
	t.Add(os.Getpid(), n.Version, role, n.Sessions.Metrics.Clients.Load(), lag.Held, lag.ReloadError)
	if n.Relays != nil {
		for _, p := range n.Relays() {
			t.Add(p.PID, p.Version, p.Role, p.Clients, 0, "")
		}
	}
	return t
}

const kindCrash = "crash"

// crashProblems returns one problem for all recent crashes. Only the serving process reports it.
func (n *Node) crashProblems(recent []crashes.Crash) []Problem {
	if len(recent) == 0 || n.Life.Phase().Replaced() {
		return nil
	}
	text := fmt.Sprintf("%v crashed or was killed, and its clients were disconnected (noticed at %s)", recent[0], recent[0].Noticed.UTC().Format(time.RFC3339))
	if len(recent) > 1 {
		text += fmt.Sprintf(". Other processes that ended in this way: %d", len(recent)-1)
	}
	return []Problem{{Kind: kindCrash, Text: text + ". Find the cause in the node's log before you upgrade another node"}}
}

// showPrevious lists the clients of a previous process, and why each has not moved to the serving process. In the
// serving process the table is empty, and the console adds the previous processes' rows to it.
func showPrevious(ctx context.Context, n *Node, q Query) Table {
	t, stays := clientsTable(nil), map[string]session.Stay{}
	if n.Life.Phase().Replaced() {
		all, _ := n.Sessions.Staying(math.MaxInt)
		for _, s := range all {
			stays[fmt.Sprint(uint64(s.ID))] = s
		}
		t = showClients(ctx, n, q)
	}
	at := t.column("incomplete_transaction") // released columns keep their positions
	for i, r := range Rows(t) {
		s := stays[r["client"]]
		if n.Life.Phase().Drains() {
			s = session.Stay{Reason: "draining"}
		}
		t.Rows[i] = slices.Insert(t.Rows[i], at, any(cmp.Or(s.Reason, "passing")), any(s.Detail))
	}
	t.Columns = slices.Insert(t.Columns, at, NewTable("stay_reason", "stay_detail").Columns...)
	return t
}

// maxStayingGroups limits the groups of clients that describeStayingClients names.
const maxStayingGroups = 3

// describeStayingClients describes the clients of a previous process. It returns "" in the serving process.
func (n *Node) describeStayingClients() string {
	if !n.Life.Phase().Replaced() {
		return ""
	}
	counts, total := map[string]int{}, 0
	for _, c := range n.Sessions.Residents() {
		if !c.Console {
			counts[fmt.Sprintf("application %q, user %q", c.Login.App, c.Login.User)]++
			total++
		}
	}
	groups := slices.SortedFunc(maps.Keys(counts), func(x, y string) int { return cmp.Or(cmp.Compare(counts[y], counts[x]), cmp.Compare(x, y)) })
	parts := []string{fmt.Sprintf("clients that stay in the previous process (version %s, pid %d): %d", n.Version, os.Getpid(), total)}
	for _, g := range groups[:min(len(groups), maxStayingGroups)] {
		parts = append(parts, fmt.Sprintf("%d of %s", counts[g], g))
	}
	if lag := n.Lag.Load(); lag != nil && lag.ReloadError != "" {
		parts = append(parts, "its last reload failed: "+lag.ReloadError)
	}
	return strings.Join(parts, "; ")
}

// describeRelays lists the processes that relay TLS for the clients of this one.
func (n *Node) describeRelays() string {
	if n.Relays == nil {
		return ""
	}
	var all []string
	for _, p := range n.Relays() {
		all = append(all, fmt.Sprintf("pid %d (version %s)", p.PID, p.Version))
	}
	return JoinList(all)
}
