package status

import (
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/internal/platform/crashes"
)

// Health is the response of /health.
type Health struct {
	Status  string         `json:"status"`        // ok, degraded, outside, draining
	Why     string         `json:"why,omitempty"` // why the node is outside its fleet or draining
	Node    string         `json:"node"`
	Version string         `json:"version"`
	Uptime  string         `json:"uptime"`
	Started time.Time      `json:"started"`
	Clients int            `json:"clients"`
	Ledger  string         `json:"ledger"` // "memory", or the state of the fleet's ledger: open, recovering, unreachable, unknown
	Fleet   *fleet.Health  `json:"fleet,omitempty"`
	Buckets []BucketHealth `json:"buckets"`

	PID       int  `json:"pid"`                 // ID of the serving process
	Upgrading bool `json:"upgrading,omitempty"` // the node has more than one process, during or after an upgrade

	PassedClients uint64          `json:"passed_clients,omitempty"` // clients that previous processes have passed to this one
	Crashes       []crashes.Crash `json:"crashes,omitempty"`        // recent ones, the latest first; they do not change Status

	Directory *DirectoryHealth  `json:"directory,omitempty"`
	Pauses    []pause.Status    `json:"pauses,omitempty"`
	Moves     pause.MovesHealth `json:"moves,omitzero"`
	Kerberos  []string          `json:"kerberos_problems,omitempty"`

	CertificateExpired time.Time `json:"certificate_expired,omitzero"`
	ReloadRefused      bool      `json:"reload_refused,omitempty"`
	ReloadUnconfirmed  bool      `json:"reload_unconfirmed,omitempty"` // a missing confirmation caused ReloadRefused
	// Unsaved describes the pauses, refusals and confirmations that are not in limits.state_dir yet.
	Unsaved []string `json:"unsaved,omitempty"`
	// RemovedDatabases describes the databases that no bucket lists, but that keep their last bucket until CONFIRM.
	RemovedDatabases string `json:"removed_databases,omitempty"`

	// Diagnosis classifies the first entry of ProblemList, if that entry concerns the ledger.
	Diagnosis Diagnosis `json:"diagnosis,omitempty"`
}

// BucketHealth is the health of one of the node's buckets.
type BucketHealth struct {
	ID      string `json:"id"`
	Status  string `json:"status"` // ok, unreachable, full (accepts no logins), failing (logins or setup queries fail), stalled, paused, disabled, restarting
	Address string `json:"address"`
	Error   string `json:"error,omitempty"`
	MinIdle string `json:"min_idle_refused,omitempty"` // why logins for min_idle connections are backing off
	Open    int64  `json:"open"`
	Idle    int64  `json:"idle"`
	InUse   int64  `json:"in_use"`
	Waiting int64  `json:"waiting"`
	Paused  bool   `json:"paused,omitempty"`   // an operator has paused the bucket
	Off     bool   `json:"disabled,omitempty"` // an operator has disabled the bucket for new clients
	Slots   int64  `json:"slots"`              // how many connections this node may have open now
	Limit   int64  `json:"limit"`              // max_connections in this node's configuration
	// LimitInForce is the limit that the fleet applies, if it differs from Limit.
	LimitInForce int64 `json:"limit_in_force,omitempty"`
	// UnreadCode says why clients keep connections for stored code that cannot be read.
	UnreadCode string `json:"unread_code,omitempty"`
	// Diagnosis classifies Error. It is empty if no Diagnosis fits.
	Diagnosis Diagnosis `json:"diagnosis,omitempty"`
}

// Health returns the node's health, based on the latest backend logins and server checks. It opens no connection.
func (n *Node) Health() Health {
	h := Health{
		Status: "ok", Node: n.Name(), Version: n.Version, Uptime: time.Since(n.Started).Round(time.Second).String(), Started: n.Started,
		Clients: n.Sessions.Connections(), Ledger: "memory", PID: os.Getpid(), Upgrading: n.Fleet.Overlapping(),
	}
	h.Crashes = n.Crashes.Recent(time.Now())
	if n.Passed != nil {
		h.PassedClients = n.Passed()
	}
	if !n.Fleet.Alone() {
		h.Fleet = n.Fleet.Health()
		if all := n.Agreement.PersistentDifferences(); len(all) > 0 {
			h.Fleet.Problems = append(h.Fleet.Problems, "writes may reach different servers: "+agreement.Describe(all))
		}
		h.Ledger = h.Fleet.Ledger
	}
	h.Directory = directoryHealth(n.Routing.Table())
	h.Kerberos = n.Kerberos()
	h.ReloadRefused = n.ReloadRefused.Load()
	h.ReloadUnconfirmed = h.ReloadRefused && n.ReloadUnconfirmed.Load()
	h.RemovedDatabases = n.Routing.Table().KeptWarning()
	h.Unsaved = append(n.Routing.Unsaved(), n.Pauses.Unsaved()...)
	if at := CertificateExpiry(n.Sessions.TLS()); at.Before(time.Now()) {
		h.CertificateExpired = at
	}
	inForce := map[string]int64{}
	if h.Fleet != nil {
		for _, b := range n.Fleet.View().Buckets {
			inForce[b.Bucket] = int64(b.Limit)
		}
	}
	for _, b := range n.Buckets() {
		one := b.Health()
		if limit := inForce[b.ID]; limit != one.Limit {
			one.LimitInForce = limit
		}
		h.Buckets = append(h.Buckets, one)
	}
	h.Pauses, h.Moves = n.Pauses.List(), n.Pauses.Health()
	if len(h.ProblemList()) > 0 {
		h.Status = "degraded"
	}
	if c := n.Condition(); c != OK {
		h.Status, h.Why = string(c), n.Unready()
	}
	if outside := h.Status == string(Outside) && !n.Fleet.Serving(); outside || h.Why == "" {
		h.Diagnosis = diagnoseLedger(h.Fleet, outside)
	}
	return h
}

// Public returns h for a caller without credentials: it quotes nothing from the tenant directory or the lists of databases.
func (h Health) Public() Health {
	h.RemovedDatabases = cutQuotations(h.RemovedDatabases)
	h.Buckets = slices.Clone(h.Buckets)
	for i, b := range h.Buckets {
		if b.Status == "failing" {
			h.Buckets[i].Error = cutQuotations(b.Error)
		}
	}
	if h.Directory != nil {
		d := *h.Directory
		d.Error = cutQuotations(d.Error)
		d.Warning = cutQuotations(d.Warning)
		h.Directory = &d
	}
	return h
}

// cutQuotations ends a message at its first quotation mark. Both Sluice and SQL Server quote the data in their messages.
func cutQuotations(message string) string {
	at := strings.IndexFunc(message, func(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) })
	if at < 0 {
		return message
	}
	return message[:at] + "... (sluice status shows the rest)"
}
