package fleetsummary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/wait"
)

// summary builds a Snapshot.
type summary struct {
	Snapshot
	nodes      map[string]*Node
	problems   map[[2]string]int // index in Problems, by bucket and text
	deferred   []Problem         // each node's problems after its first two; these are listed last
	troubled   map[string]bool   // the nodes that have a problem
	paused     map[string]int64  // by node: the paused clients that its buckets count as waiting
	incomplete bool              // a node's rows are missing
	// queueTimeouts counts, by bucket, the recent requests that timed out before they got a connection.
	queueTimeouts map[string]int64
}

// Summarize combines the nodes' responses.
func Summarize(a Responses, now time.Time) Snapshot {
	s := summary{
		Snapshot: Snapshot{
			Status: ok, Time: now, Problems: []Problem{}, Advice: []Advice{}, Nodes: []Node{}, Buckets: []Bucket{}, Waiters: []Waiters{}, Holders: []Holder{},
			Pauses: []Pause{}, Unshared: []Unshared{}, Errors: []Errors{},
		},
		nodes: map[string]*Node{}, problems: map[[2]string]int{}, troubled: map[string]bool{}, paused: map[string]int64{},
		queueTimeouts: map[string]int64{},
	}
	s.addNodes(a)
	s.addPreviousProcesses(a.Health)
	s.addRelayAdvice(a.Health)
	s.addFailedNodes(a.Health)
	s.addBuckets(s.extractNodeErrors(a.Buckets), a.Asked, len(a.Pauses) > 0)
	s.addPauses(s.extractNodeErrors(a.Pauses))
	s.addFailingBuckets(a.Outcomes)
	s.addWaiters(s.extractNodeErrors(a.Queue))
	s.addAdvice(a.Pooling, status.Diagnosis.IsSymptom)
	s.addHolders(a.Backends, serverAnswers(a.Blockers))
	s.addAdvice(a.Pooling, status.Diagnosis.IsIndependent) // after addHolders, because a blocker does not explain this advice
	s.addIdleHolderAdvice(a.Pooling)
	s.addUnshared(a.Pooling)
	s.withdrawIdleTimeoutAdvice()
	s.addErrors(a.Errors)
	s.addKeyShortages(a.Buckets)
	for _, p := range s.deferred {
		s.addProblem(p.Nodes[0], p)
	}
	for _, n := range s.nodes {
		if IsFine(n.Status) && s.troubled[n.Name] {
			n.Status = degraded
		}
		s.Nodes, s.Clients = append(s.Nodes, *n), s.Clients+n.Clients
	}
	slices.SortFunc(s.Nodes, func(x, y Node) int {
		return cmp.Or(trueFirst(!IsFine(x.Status), !IsFine(y.Status)), cmp.Compare(x.Name, y.Name))
	})
	s.addUnevenSpread()
	s.markUnchecked(a.Buckets)
	if !s.OK() {
		s.Status = degraded
	}
	return s.Snapshot
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(x, y bool) int {
	switch {
	case x == y:
		return 0
	case x:
		return -1
	}
	return 1
}

// addProblem records that node has the problem p. A problem that several nodes have is listed once. node may
// be "". p.Nodes is ignored.
func (s *summary) addProblem(node string, p Problem) {
	key := [2]string{p.Bucket, p.Text}
	at, known := s.problems[key]
	if !known {
		p.Nodes = nil
		at = len(s.Problems)
		s.problems[key] = len(s.Problems)
		s.Problems = append(s.Problems, p)
	}
	listed := &s.Problems[at]
	listed.Kind = cmp.Or(listed.Kind, p.Kind)
	if node != "" && !slices.Contains(listed.Nodes, node) {
		listed.Nodes, s.troubled[node] = append(listed.Nodes, node), true
	}
}

func (s *summary) node(name string) *Node {
	if s.nodes[name] == nil {
		s.nodes[name] = &Node{Name: name, Status: Unknown}
	}
	return s.nodes[name]
}

const noResponse = "no status: "

// extractNodeErrors filters out the rows that have a node_error, and returns the rest. Such a row
// marks the summary as incomplete, and adds one problem for its node.
func (s *summary) extractNodeErrors(rows []status.Row) (kept []status.Row) {
	for _, r := range rows {
		name, why := r["node"], r[status.NodeError]
		s.incomplete = s.incomplete || why != ""
		switch {
		case why == "":
			kept = append(kept, r)
		case name == fleet.UnknownNodes:
			s.addProblem("", Problem{Kind: status.KindFleet, Text: why})
		case !slices.ContainsFunc(s.Problems, func(p Problem) bool { return strings.HasPrefix(p.Text, noResponse) && slices.Contains(p.Nodes, name) }):
			s.addProblem(s.node(name).Name, Problem{Kind: status.KindFailedNode, Text: noResponse + why})
		}
	}
	return kept
}

func (s *summary) addNodes(a Responses) {
	draining := map[string]bool{} // by node; true if all of its processes are draining
	for _, r := range s.extractNodeErrors(a.Versions) {
		n, first := s.node(r["node"]), s.node(r["node"]).Status == Unknown
		draining[n.Name] = (first || draining[n.Name]) && r["draining"] == "true"
		if first || r.Int("uptime_s") < n.UptimeS {
			n.Status = up
			n.Version = strings.TrimPrefix(r["version"], "Sluice ")
			n.UptimeS = r.Int("uptime_s")
		}
	}
	for _, r := range s.extractNodeErrors(a.Lists) {
		if r["list"] == "clients" {
			s.node(r["node"]).Clients += r.Int("items")
		}
	}
	newest := map[string]status.Row{}
	for _, r := range a.Health {
		if was := newest[r["node"]]; r[status.NodeError] == "" && !isPreviousProcess(r) && (was == nil || r.Int("uptime_s") < was.Int("uptime_s")) {
			newest[r["node"]] = r
		}
	}
	for _, r := range a.Health { // a previous process does not report the start of its node's drain
		if isPreviousProcess(r) && newest[r["node"]]["status"] == string(status.Draining) {
			draining[r["node"]] = true
		}
	}
	for _, r := range a.Versions {
		switch name := r["node"]; {
		case r[status.NodeError] != "":
		case a.askedProblems != nil && name == a.Asked:
			s.setHealth(name, newest[name]["status"], a.askedProblems)
		case draining[name]:
			s.setHealth(name, string(status.Draining), []status.Problem{{Kind: status.KindNode, Text: "the node is draining"}})
		case newest[name] != nil && newest[name]["status"] != string(status.Draining):
			s.setHealth(name, newest[name]["status"], status.ProblemsOf(newest[name]))
			s.addRedirects(newest[name])
			s.addFailedUpgrade(newest[name])
		}
	}
}

// addFailedNodes adds a problem for each node that SHOW HEALTH lists as failed and that has no rows of
// its own. FLEET commands stop calling a failed node once it holds no slots, so the node would
// otherwise vanish from the summary.
func (s *summary) addFailedNodes(health []status.Row) {
	for _, r := range health {
		for _, name := range status.SplitList(r["failed_nodes"]) {
			if s.nodes[name] == nil {
				s.addProblem(s.node(name).Name, Problem{Kind: status.KindFailedNode, Text: "the node has failed or cannot be reached, and did not shut down gracefully"})
			}
		}
	}
}

func (s *summary) setHealth(node, state string, problems []status.Problem) {
	s.node(node).Status = state
	for i, p := range problems {
		switch {
		case p.Kind == status.KindServer: // skipped, because addBuckets reports these errors in detail
		case i < 2:
			s.addProblem(node, Problem{Kind: p.Kind, Text: p.Text, Remedy: p.Diagnosis.Remedy()})
		default: // list further problems last, so that one node's many problems cannot hide a server that is down
			s.deferred = append(s.deferred, Problem{Kind: p.Kind, Nodes: []string{node}, Text: p.Text, Remedy: p.Diagnosis.Remedy()})
		}
	}
}

// addBuckets adds the rows of SHOW BUCKETS. anyPause means that addPauses will report the paused clients.
func (s *summary) addBuckets(rows []status.Row, asked string, anyPause bool) {
	at := map[string]int{}
	for _, r := range rows {
		id := r["bucket"]
		if _, known := at[id]; !known {
			at[id], s.Buckets = len(s.Buckets), append(s.Buckets, Bucket{ID: id, Status: ok, Server: r["server"], Limit: r.Int("limit")})
		}
		b, n := &s.Buckets[at[id]], s.node(r["node"])
		b.InUse += r.Int("in_use")
		b.Open += r.Int("open")
		b.Waiting += r.Int("waiting")
		b.PausedWaiting += r.Int("paused_waiting")
		s.paused[n.Name] += r.Int("paused_waiting")
		b.ExtendedWaits += r.Int("extended_waits")
		b.Clients += r.Int("clients")
		b.mergePoolingMode(r["pooling"])
		b.addSavedTables(r)
		n.InUse, n.Waiting = n.InUse+r.Int("in_use"), n.Waiting+r.Int("waiting")
		n.Open, n.Slots = n.Open+r.Int("open"), n.Slots+r.Int("held")
		b.OldestWaitMS = max(b.OldestWaitMS, r.Int("oldest_wait_ms"))
		if r["status"] != ok {
			b.addStatus(n.Name, r["status"])
			s.addBucketProblem(r)
		}
		if r.Int("oldest_wait_ms") >= longWait.Milliseconds() || r.Int("extended_waits") > 0 {
			s.troubled[n.Name] = true
		}
	}
	for _, r := range rows {
		if b := &s.Buckets[at[r["bucket"]]]; r["node"] == asked {
			b.Limit = r.Int("limit")
			if s.incomplete { // some nodes did not respond, but the totals from gossip may include them
				b.InUse = max(b.InUse, r.Int("fleet_in_use"))
				b.Open = max(b.Open, r.Int("fleet_open"))
				b.Waiting = max(b.Waiting, r.Int("fleet_waiting"))
			}
		}
	}
	slices.SortFunc(s.Buckets, func(x, y Bucket) int {
		return cmp.Or(trueFirst(x.Status != ok, y.Status != ok), cmp.Compare(y.OldestWaitMS, x.OldestWaitMS), cmp.Compare(y.Waiting, x.Waiting),
			cmp.Compare(y.InUse*x.Limit, x.InUse*y.Limit), cmp.Compare(y.Open, x.Open), cmp.Compare(x.ID, y.ID))
	})
	for _, b := range s.Buckets {
		s.Waiting += b.Waiting
		onlyPaused := anyPause && b.PausedWaiting > 0 && b.PausedWaiting >= b.Waiting
		if (b.Status == ok || b.Status == statusStalled) && b.OldestWaitMS >= longWait.Milliseconds() && !onlyPaused {
			s.addProblem("", Problem{Kind: status.KindQueue, Bucket: b.ID, Text: fmt.Sprintf("%s waiting for up to %s", plural.Count(b.Waiting, "client"), Age(b.OldestWaitMS))})
		}
		if b.ExtendedWaits > 0 {
			s.addProblem("", Problem{
				Kind: status.KindQueue, Bucket: b.ID, Text: plural.Count(b.ExtendedWaits, "client") + " waiting beyond queue_timeout",
				Remedy: "With ignores_errors or in a pause, they wait without a limit, and otherwise for 5 minutes. SHOW CLIENTS shows why they wait, and SHOW BACKENDS lists the holders",
			})
		}
	}
}

// undoVerbs maps each bucket status that an operator can set to the command that undoes it.
var undoVerbs = map[string]string{"paused": "RESUME", "disabled": "ENABLE"}

// serverRemedy returns the remedy for the error in a row of SHOW BUCKETS, or "" if no setting is involved.
func serverRemedy(r status.Row) string {
	switch r["status"] {
	case "full":
		return wait.ServerFull.Describe().Remedy
	case "failing":
		return cmp.Or(status.Diagnosis(r["diagnosis"]).Remedy(), wait.ServerError.Describe().Remedy)
	case statusStalled:
		return status.StalledAdvice
	}
	return status.Diagnosis(r["diagnosis"]).Remedy()
}

// addBucketProblem adds the problems in a row of SHOW BUCKETS whose status is not ok.
func (s *summary) addBucketProblem(r status.Row) {
	id, verb := r["bucket"], undoVerbs[r["status"]]
	if verb != "" {
		remedy := "To undo this, run " + status.BucketCommand(verb, id, len(s.nodes) > 1)
		s.addProblem(r["node"], Problem{Kind: status.KindPause, Bucket: id, Text: r["status"], Remedy: remedy})
	}
	if verb == "" || r["error"] != "" {
		s.addProblem(r["node"], Problem{Kind: status.KindServer, Bucket: id, Text: strings.TrimSuffix(r["status"]+": "+r["error"], ": "), Remedy: serverRemedy(r)})
	}
}

// addStatus records that a node reports a status other than ok for b. The bucket shows only one
// status, normally the first reported. But a failure replaces "paused" or "disabled", which an
// operator has chosen.
func (b *Bucket) addStatus(node, state string) {
	ordered := func(state string) bool { return undoVerbs[state] != "" }
	if b.Status == ok || ordered(b.Status) && !ordered(state) {
		b.Status, b.Nodes = state, nil
	}
	if b.Status == state && !slices.Contains(b.Nodes, node) {
		b.Nodes = append(b.Nodes, node)
	}
}

// mergePoolingMode records the pooling mode that a node reports for b.
func (b *Bucket) mergePoolingMode(mode string) {
	b.Pooling = cmp.Or(b.Pooling, mode)
	if mode != "" && mode != b.Pooling {
		b.Pooling = "mixed"
	}
}

// addPauses reports paused databases, users, applications and addresses. Their clients wait outside
// the buckets' queues.
func (s *summary) addPauses(rows []status.Row) {
	at, mayHaveClients := map[string]int{}, map[string]bool{}
	key := func(r status.Row) string { return r["kind"] + " " + strings.ToLower(r["name"]) }
	for _, r := range rows {
		if _, known := at[key(r)]; !known {
			at[key(r)], s.Pauses = len(s.Pauses), append(s.Pauses, Pause{Kind: r["kind"], Name: r["name"], By: r["paused_by"], Since: r["since"]})
		}
		p := &s.Pauses[at[key(r)]]
		p.Active, p.Waiting = p.Active+r.Int("active"), p.Waiting+r.Int("waiting")
		mayHaveClients[key(r)] = mayHaveClients[key(r)] || r["clients"] != "0" || s.incomplete
		// No bucket counts a paused login that has no route.
		counted := min(r.Int("waiting"), s.paused[r["node"]])
		s.paused[r["node"]] -= counted
		s.Waiting += r.Int("waiting") - counted
		s.node(r["node"]).Waiting += r.Int("waiting") - counted
	}
	for _, r := range rows {
		p := &s.Pauses[at[key(r)]]
		text := fmt.Sprintf("%s %s is paused, with %s waiting", p.Kind, p.Name, plural.Count(p.Waiting, "client"))
		p.Unmatched = !mayHaveClients[key(r)]
		if p.Unmatched {
			text += "; no connected client matches it"
		}
		if r["problem"] != "" {
			p.Problem = cmp.Or(p.Problem, r["node"]+": "+r["problem"])
			s.addProblem(r["node"], Problem{Kind: status.KindMoves, Text: text + ": " + r["problem"]})
		} else {
			remedy := fmt.Sprintf("Unless a move or other maintenance is in progress, run RESUME %s %s", strings.ToUpper(p.Kind), sqlquote.String(p.Name))
			s.addProblem("", Problem{Kind: status.KindPause, Text: text, Remedy: remedy})
			s.troubled[r["node"]] = true
		}
		if n := r.Int("unbuffered"); n > 0 {
			text := fmt.Sprintf("the pause of %s %s waits for %s, because the memory for unread results is full", p.Kind, p.Name, plural.Count(n, "client"))
			s.addProblem(r["node"], Problem{Kind: status.KindPause, Text: text, Remedy: status.UnbufferedAdvice})
		}
	}
}
