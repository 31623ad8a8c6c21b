package status

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/admission"
	"sluice.internal/sluice.git/internal/clienterrors"
)

// Problem is something on a node that needs an operator's attention. Nodes with the same problem
// use the same text, so that a fleet's summary lists it once.
type Problem struct {
	Kind string // one of ProblemKinds
	Text string
}

// ProblemKinds are the labels of the metric proxy_problems.
var ProblemKinds = []string{"node", "ledger", "fleet", "certificate", "reload", "directory", "kerberos", "moves", "min_idle", "stored_code", "server", "client_errors", "cpu", "memory"}

// FailingBuckets is the prefix of the problem text that summarizes the errors in SHOW BUCKETS.
const FailingBuckets = "buckets with an error: "

// Problems returns the problems shown by SHOW HEALTH, sluice status, the status page and proxy_problems.
func (n *Node) Problems() []Problem { return n.problems(n.Health()) }

// shortages has the problem text for each resource that a node can be short of.
var shortages = map[admission.Resource]string{
	admission.CPU:    "the node is short of CPU, so logins and requests wait before they reach a server; add nodes or cores",
	admission.Memory: "the node is near its memory limit, so few requests may wait and others get error 50005; add nodes or memory",
}

// problems returns the problems in h, the node's shortages, and each kind of error that clients have
// often received in the last minute. /health has only the first group. Anyone who can reach the client
// port can cause the others, and could thereby change the status that a load balancer reads.
func (n *Node) problems(h Health) []Problem {
	all, short := h.problems(), n.Sessions.Admission.Status().Short
	for _, r := range admission.Resources {
		if short[r] {
			all = append(all, Problem{r.String(), shortages[r]})
		}
	}
	for _, s := range n.Sessions.Metrics.Errors.Failing(time.Now()) {
		who := strings.TrimSuffix("clients of bucket "+s.Bucket, " of bucket ")
		all = append(all, Problem{"client_errors", fmt.Sprintf("%s failed with %s at least %d times in the last minute; see FLEET SHOW ERRORS", who, s.Cause, clienterrors.Threshold)})
	}
	return all
}

// Problems lists why the node's status is not ok.
func (h Health) Problems() []string { return texts(h.problems()) }

func texts(problems []Problem) (all []string) {
	for _, p := range problems {
		all = append(all, p.Text)
	}
	return slices.Compact(all)
}

func (h Health) problems() (all []Problem) {
	add := func(kind, prefix string, details ...string) {
		for _, text := range details {
			if text != "" {
				all = append(all, Problem{kind, prefix + text})
			}
		}
	}
	add("node", "", h.Why)
	if h.Fleet != nil {
		if h.Ledger != "open" && h.Why == "" {
			add("ledger", "the ledger is ", h.Ledger)
		}
		add("fleet", "", h.Fleet.Problems...)
	}
	if !h.CertificateExpired.IsZero() {
		add("certificate", "the TLS certificate expired at ", h.CertificateExpired.UTC().Format(time.RFC3339)+"; replace tls.cert_file and reload")
	}
	if h.ReloadRefused {
		add("reload", "", "the last reload was refused, so a restart may fail; sluice check or the log shows why. Correct the files and reload")
	}
	add("directory", "", h.RemovedDatabases)
	if d := h.Directory; d != nil {
		add("directory", "the directory cannot be read: ", d.Error)
		add("directory", "the directory cannot be saved: ", d.SaveError)
		add("directory", "directory: ", d.Warning)
	}
	add("kerberos", "Kerberos: ", h.Kerberos...)
	if h.Moves.Held > 0 {
		add("moves", "", fmt.Sprintf("moved tenants that are held because the mapping differs: %d; see SHOW MOVES", h.Moves.Held))
	}
	add("moves", "the record of moves cannot be saved: ", h.Moves.SaveError)
	failing := 0
	for _, b := range h.Buckets {
		add("min_idle", "bucket "+b.ID+" cannot keep min_idle: ", b.MinIdle)
		add("stored_code", "bucket "+b.ID+": ", b.UnreadCode)
		if b.Error != "" {
			failing++
		}
	}
	if failing > 0 {
		add("server", FailingBuckets, strconv.Itoa(failing))
	}
	return all
}

// CertificateExpiry returns when the certificate presented to clients expires, or zero without TLS.
func CertificateExpiry(c *tls.Config) time.Time {
	if c == nil {
		return time.Time{}
	}
	cert, err := c.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil || cert.Leaf == nil {
		return time.Time{}
	}
	return cert.Leaf.NotAfter
}

func showHealth(_ context.Context, n *Node, _ Query) Table { return n.healthTable(n.Health()) }

func (n *Node) healthTable(h Health) Table {
	t := NewTable("node", "status", "version", "uptime_s:i", "clients:i", "ledger", "problems", "failed_nodes")
	t.Add(h.Node, h.Status, h.Version, int64(time.Since(h.Started).Seconds()), h.Clients, h.Ledger, JoinList(texts(n.problems(h))), JoinList(n.Fleet.FailedNodes()))
	return t
}
