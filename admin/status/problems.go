package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/routing"
)

// Problem is something on a node that needs an operator's attention. Nodes with the same problem
// use the same text, so that a fleet's summary lists it once.
type Problem struct {
	Kind      string // one of ProblemKinds
	Text      string
	Diagnosis Diagnosis // may be empty
}

// The kinds of problems that package fleetsummary also derives from tables other than SHOW HEALTH.
const (
	KindNode       = "node"
	KindFleet      = "fleet"
	KindMoves      = "moves"
	KindServer     = "server"
	KindFailedNode = "failed_node"
	KindPause      = "pause"
	KindQueue      = "queue"
	KindPoolKeys   = "pool_keys"
	KindRequests   = "requests"
)

// KindIdleHolders is not among the ProblemKinds, because detecting it needs SHOW POOLING from all nodes, and the
// metric covers only one. The alert SluiceIdleHolders covers this problem instead.
const KindIdleHolders = "idle_holders"

// ProblemKinds are the labels of the metric proxy_problems.
var ProblemKinds = []string{
	KindNode, "ledger", KindFleet, "certificate", "reload", "directory", "kerberos", KindMoves, "min_idle", "stored_code", KindServer, "client_errors", "cpu", "memory",
	KindFailedNode, KindPause, KindQueue, KindPoolKeys, KindRequests, "bucket_login", kindCrash, "witnesses", "aliases", "state",
}

// bucketErrorsPrefix is the prefix of the problem text that summarizes the errors in SHOW BUCKETS.
const bucketErrorsPrefix = "buckets with an error: "

// Symptoms holds everything from which package fleetsummary derives one node's problems.
type Symptoms struct {
	Node, Status    string
	Problems        []Problem // as in SHOW HEALTH, but the list is not truncated
	FailedNodes     []string
	Buckets, Pauses []Row // as in SHOW BUCKETS and SHOW PAUSES, but a pause's clients are not counted
	Outcomes        []Row // as in SHOW TIMEOUTS
}

// Symptoms returns the node's symptoms.
func (n *Node) Symptoms() Symptoms {
	h := n.Health()
	s := Symptoms{
		Node: h.Node, Status: h.Status, Problems: n.problems(h), FailedNodes: n.Fleet.FailedNodes(), Buckets: Rows(showBuckets(context.Background(), n, Query{})),
		Outcomes: Rows(showTimeouts(context.Background(), n, Query{})),
	}
	for _, p := range n.Pauses.List() {
		s.Pauses = append(s.Pauses, Row{"kind": string(p.Kind), "name": p.Name, "problem": p.Problem})
	}
	return s
}

// shortages has the problem text for each resource that a node can be short of.
var shortages = map[admission.Resource]string{
	admission.CPU:    "the node is short of CPU, so logins and requests wait before they reach a server; add nodes or cores",
	admission.Memory: "the node is near its memory limit, so few requests may wait and others get error 50005; add nodes or memory",
}

const aliasShortage = "few aliases for @@SPID are left, and a client that gets none is pinned; check that the node reaches Redis and all other nodes"

// problems returns the problems in h, the node's CPU and memory shortages, rejected bucket logins,
// connections to former servers, and each kind of error that clients have often received in the last minute.
//
// /health has only the problems in h. Anyone who can reach the client port can cause the others, and could thereby
// change the status that a load balancer reads.
func (n *Node) problems(h Health) []Problem {
	all, short := h.ProblemList(), n.Sessions.Admission.Status().Short
	all = append(all, n.Lag.Load().problems()...)
	all = append(all, n.crashProblems(h.Crashes)...)
	for _, r := range admission.Resources {
		if short[r] {
			all = append(all, Problem{Kind: r.String(), Text: shortages[r]})
		}
	}
	if n.AliasShortage != nil && n.AliasShortage() {
		all = append(all, Problem{Kind: "aliases", Text: aliasShortage})
	}
	for _, b := range n.Buckets() {
		all = append(all, b.loginProblems()...)
		all = append(all, b.certificateProblems(time.Now())...)
		all = append(all, b.formerServerProblems(!n.Fleet.Alone())...)
	}
	for _, s := range n.Sessions.Metrics.Errors.Failing(time.Now()) {
		all = append(all, clientErrorProblem(s))
	}
	return all
}

// Problems lists why the node's status is not ok.
func (h Health) Problems() []string { return texts(h.ProblemList()) }

func texts(problems []Problem) (all []string) {
	for _, p := range problems {
		all = append(all, p.Text)
	}
	return slices.Compact(all)
}

// ProblemList is like Problems, but includes each problem's kind and diagnosis.
func (h Health) ProblemList() (all []Problem) {
	add := func(kind, prefix string, details ...string) {
		for _, text := range details {
			if text != "" {
				all = append(all, Problem{Kind: kind, Text: prefix + text})
			}
		}
	}
	add(KindNode, "", h.Why)
	if h.Fleet != nil {
		if h.Ledger != "open" && h.Why == "" {
			add("ledger", "the ledger is ", h.Ledger)
		}
		add(KindFleet, "", h.Fleet.Problems...)
		add("witnesses", "", fleet.WitnessProblem(h.Fleet.MissingWitnesses))
	}
	if !h.CertificateExpired.IsZero() {
		add("certificate", "the TLS certificate expired at ", h.CertificateExpired.UTC().Format(time.RFC3339)+"; replace tls.cert_file and reload")
	}
	if h.ReloadUnconfirmed {
		add("reload", "", "the last reload was refused because of a redirect, which a restart does not apply either. Correct the files or confirm it; see SHOW REDIRECTS")
	} else if h.ReloadRefused {
		add("reload", "", "the last reload was refused, so a restart may fail; sluice check or the log shows why. Correct the files and reload")
	}
	add("state", "", h.Unsaved...)
	add("directory", "", h.RemovedDatabases)
	if d := h.Directory; d != nil {
		if routing.IsRefusal(d.Error) {
			add("directory", "the directory was refused because of a redirect, which a restart does not apply either: ", d.Error)
		} else {
			add("directory", "the directory cannot be read: ", d.Error)
		}
		add("directory", "the directory cannot be saved: ", d.SaveError)
		add("directory", "directory: ", d.Warning)
	}
	add("kerberos", "Kerberos: ", h.Kerberos...)
	if h.Moves.Held > 0 {
		add(KindMoves, "", fmt.Sprintf("moved tenants that are held because the mapping differs: %d; see SHOW MOVES", h.Moves.Held))
	}
	add(KindMoves, "the record of moves cannot be saved: ", h.Moves.SaveError)
	failing := 0
	for _, b := range h.Buckets {
		add("min_idle", "bucket "+b.ID+" cannot keep min_idle: ", b.MinIdle)
		add("stored_code", "bucket "+b.ID+": ", b.UnreadCode)
		if b.Error != "" {
			failing++
		}
	}
	if failing > 0 {
		add(KindServer, bucketErrorsPrefix, strconv.Itoa(failing))
	}
	return classifyProblems(all, h.Diagnosis)
}

func showHealth(_ context.Context, n *Node, _ Query) Table { return n.healthTable(n.Health()) }

func (n *Node) healthTable(h Health) Table {
	t := NewTable("node", "status", "version", "uptime_s:i", "clients:i", "ledger", "problems", "failed_nodes", "problem_kinds", "failed_upgrade", "diagnosis", "previous_process", "relays", "redirects")
	problems := slices.CompactFunc(n.problems(h), func(x, y Problem) bool { return x.Text == y.Text })
	var kinds []string
	for _, p := range problems[:min(len(problems), maxListEntries)] {
		kinds = append(kinds, p.Kind)
	}
	t.Add(h.Node, h.Status, h.Version, int64(time.Since(h.Started).Seconds()), h.Clients, h.Ledger, JoinList(texts(problems)), JoinList(n.Fleet.FailedNodes()),
		JoinList(kinds), n.FailedUpgrade.Load().describe(time.Now()), string(h.Diagnosis), n.describeStayingClients(), n.describeRelays(), n.describeRedirects())
	return t
}

// ProblemsOf returns the problems in a row of SHOW HEALTH.
func ProblemsOf(health Row) (all []Problem) {
	kinds := SplitList(health["problem_kinds"])
	for i, text := range SplitList(health["problems"]) {
		if all = append(all, Problem{Text: text}); i < len(kinds) {
			all[i].Kind = kinds[i]
		}
	}
	return classifyProblems(all, Diagnosis(health["diagnosis"]))
}

// MergeProblems merges the problems in a previous process's row of SHOW HEALTH into those of the serving process. It
// returns only the cells that change. As in sluice status, a previous process that is draining adds no problems.
func MergeProblems(serving, previous Row) Row {
	if previous["status"] == string(Draining) {
		return nil
	}
	var all, kinds []string
	var diagnosis string
	var omitted int
	for _, r := range []Row{serving, previous} {
		if len(all) == 0 { // the diagnosis is that of the first problem
			diagnosis = cmp.Or(r["diagnosis"], diagnosis)
		}
		problems := ProblemsOf(r)
		for _, p := range problems[:min(len(problems), maxListEntries)] {
			if !slices.Contains(all, p.Text) {
				all = append(all, p.Text)
				kinds = append(kinds, p.Kind)
			}
		}
		omitted = max(omitted, countOmitted(r["problems"])) // not the sum, because the processes share most problems
	}
	all = append(all, make([]string, omitted)...) // placeholders, which JoinList counts but does not print
	return Row{"problems": JoinList(all), "problem_kinds": JoinList(kinds[:min(len(kinds), maxListEntries)]), "diagnosis": diagnosis}
}
