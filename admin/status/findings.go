package status

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cluster/fleet"
)

// Diagnosis is the stable name of a finding, in the column "diagnosis". Code that reads another node's rows must
// test this name, never the description.
type Diagnosis string

// The diagnoses of SHOW POOLING.
const (
	unreadResult        Diagnosis = "unread_result"
	pinnedClient        Diagnosis = "pinned"
	idleInTransaction   Diagnosis = "idle_in_transaction"
	stalledPool         Diagnosis = "stalled"
	poolDeadlock        Diagnosis = "pool_deadlock"
	noisyTenant         Diagnosis = "noisy_tenant"
	slowResponses       Diagnosis = "slow_responses"
	overloaded          Diagnosis = "overloaded"
	idleSessions        Diagnosis = "idle_sessions"
	bucketLoginRejected Diagnosis = "bucket_login_rejected"
	bucketLoginDenied   Diagnosis = "bucket_login_denied"
	bucketLoginShared   Diagnosis = "bucket_login_shared"
	hostNameLogins      Diagnosis = "host_name_logins"
	oldAddresses        Diagnosis = "old_addresses"
	tablesNotSaved      Diagnosis = "tables_not_saved"

	idleHolders        Diagnosis = "idle_holders"
	inspectionInactive Diagnosis = "inspection_inactive"
	slowInspection     Diagnosis = "slow_inspection"

	unconverted  Diagnosis = "unconverted"
	limitLowered Diagnosis = "limit_lowered"
)

// The diagnoses of SHOW BUCKETS.
const (
	cannotConnect Diagnosis = "cannot_connect"
	noEncryption  Diagnosis = "no_encryption"
	slowLogins    Diagnosis = "slow_logins"
)

// The diagnoses of SHOW HEALTH.
const (
	ledgerRecovering    Diagnosis = "ledger_recovering"
	ledgerLoginRejected Diagnosis = "ledger_login_rejected"
	ledgerNeededToJoin  Diagnosis = "ledger_needed_to_join"
	ledgerUnreachable   Diagnosis = "ledger_unreachable"
)

// headings has the start of the column "why" in SHOW POOLING.
var headings = map[Diagnosis]string{
	unreadResult:        "waiting for the client to read its result",
	pinnedClient:        "pinned: ",
	idleInTransaction:   "idle in a transaction",
	stalledPool:         "stalled: ",
	poolDeadlock:        "possible pool deadlock: ",
	noisyTenant:         "noisy tenant: ",
	slowResponses:       "slow responses: ",
	overloaded:          "overloaded: ",
	idleSessions:        "idle sessions: ",
	bucketLoginRejected: "bucket login rejected: ",
	bucketLoginDenied:   "bucket login denied: ",
	bucketLoginShared:   "bucket login shared: ",
	hostNameLogins:      "host name logins: ",
	oldAddresses:        "old addresses: ",
	tablesNotSaved:      "tables not saved: ",

	idleHolders:        "idle holders: ",
	inspectionInactive: "inspection is inactive: ",
	slowInspection:     "slow inspection: ",

	unconverted:  "not converted: ",
	limitLowered: "limit lowered too early: ",
}

var remedies = map[Diagnosis]string{
	cannotConnect:       "Check that the server is running and reachable from the node, and check the bucket's host and port.",
	noEncryption:        "Enable encryption on the server. Or set backend_tls.mode: off for this bucket, which sends passwords unencrypted.",
	slowLogins:          "The server accepts connections, but its logins are slow. Check its load and logon triggers, or raise connection_timeout.",
	ledgerRecovering:    "Redis is new or has lost data. The nodes rebuild the ledger automatically, and get no new slots until then.",
	ledgerLoginRejected: "Redis is running, but rejects the login. Correct redis.username and redis.password, and reload.",
	ledgerNeededToJoin:  "Restore Redis, or check the redis settings. The node cannot serve clients until then, and joins automatically.",
	ledgerUnreachable:   "Restore Redis, or correct the redis settings and reload. Do not restart nodes until then. Unless a majority of limits.witnesses is up, nodes disconnect their clients after limits.hold_time.",
}

// Remedy returns the advice for a diagnosis of SHOW BUCKETS or SHOW HEALTH. The advice for one of SHOW POOLING
// varies, so it is in the row's column what_helps instead.
func (d Diagnosis) Remedy() string { return remedies[d] }

// IsIndependent reports whether the advice for d applies even if the bucket has a likely blocker.
func (d Diagnosis) IsIndependent() bool {
	switch d {
	case idleSessions, bucketLoginRejected, bucketLoginDenied, bucketLoginShared, inspectionInactive, unconverted,
		limitLowered, hostNameLogins, slowInspection, oldAddresses, tablesNotSaved:
		return true
	}
	return false
}

// IsIdleHolders reports whether d says that clients keep a node's connections without using them.
func (d Diagnosis) IsIdleHolders() bool { return d == idleHolders }

// IsOverload reports whether d says that queued requests time out for no known cause.
func (d Diagnosis) IsOverload() bool { return d == overloaded }

// IsSymptom reports whether d describes a slow bucket in a way that a blocker could also cause.
func (d Diagnosis) IsSymptom() bool { return d == noisyTenant || d == slowResponses || d == overloaded }

// isBucketWide reports whether d explains a delay of the whole bucket.
func (d Diagnosis) isBucketWide() bool {
	return d.IsSymptom() || d.IsIndependent() || d == stalledPool || d == poolDeadlock || d == idleHolders
}

// PreventsSharing reports whether a row of SHOW POOLING explains a shortage of connections.
func PreventsSharing(r Row) bool {
	switch Diagnosis(r["diagnosis"]) {
	case stalledPool, poolDeadlock:
		return true
	case unreadResult, pinnedClient, idleInTransaction:
		return r.Int("longest_ms") >= ms(time.Second)
	}
	return false
}

// finding holds the columns "diagnosis" and "why" of SHOW POOLING. name is empty for a normal use of connections.
type finding struct {
	name Diagnosis
	text string
}

// newFinding returns a finding whose text is d's heading, followed by details.
func (d Diagnosis) newFinding(format string, values ...any) finding {
	return finding{d, headings[d] + fmt.Sprintf(format, values...)}
}

// diagnoseServer returns the diagnosis of a failed connection to a server, or "" if no Diagnosis
// fits the error. e may be nil.
func diagnoseServer(e *backend.DialError) Diagnosis {
	switch {
	case e == nil:
	case errors.Is(e.Err, backend.ErrNoEncryption):
		return noEncryption
	case e.Stage == backend.StageLogin && errors.Is(e.Err, backend.ErrConnectTimeout):
		return slowLogins
	case e.Stage == backend.StageConnect:
		return cannotConnect
	}
	return ""
}

// diagnoseLedger returns the diagnosis of a node's problem with the ledger, or "". outside means that the node is
// not part of the fleet.
func diagnoseLedger(h *fleet.Health, outside bool) Diagnosis {
	switch {
	case h == nil, h.Ledger == "", h.Ledger == "open":
		return ""
	case h.Ledger == "recovering":
		return ledgerRecovering
	case strings.Contains(h.Error, "WRONGPASS"), strings.Contains(h.Error, "NOAUTH"): // Redis's error codes
		return ledgerLoginRejected
	case outside:
		return ledgerNeededToJoin
	}
	return ledgerUnreachable
}
