package status

import (
	"regexp"
	"strings"

	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/internal/wait"
)

// Nodes before 0.10.0 send descriptions without a wait_type or diagnosis. This file derives those names from the
// descriptions. Its patterns describe only those versions, so a new reason or diagnosis needs no pattern.

// textPattern maps the descriptions that begin with a pattern to their wait reason or diagnosis.
type textPattern[Name ~string] struct {
	name  Name
	start *regexp.Regexp
}

func oldPattern[Name ~string](name Name, start string) textPattern[Name] {
	return textPattern[Name]{name, regexp.MustCompile("^" + start)}
}

// sentOrInferred returns the name that a node has sent, or else that of the first pattern that matches its text.
func sentOrInferred[Name ~string](sent, text string, patterns []textPattern[Name]) Name {
	if sent != "" {
		return Name(sent)
	}
	for _, p := range patterns {
		if p.start.MatchString(text) {
			return p.name
		}
	}
	return ""
}

// WaitReason returns the reason in a row of SHOW QUEUE.
func WaitReason(r Row) wait.Reason { return sentOrInferred(r["wait_type"], r["why"], oldWaits) }

// PoolingDiagnosis returns the diagnosis in a row of SHOW POOLING.
func PoolingDiagnosis(r Row) Diagnosis { return sentOrInferred(r["diagnosis"], r["why"], oldPooling) }

// ServerDiagnosis returns the diagnosis in a row of SHOW BUCKETS.
func ServerDiagnosis(r Row) Diagnosis {
	return sentOrInferred(r["diagnosis"], r["error"], oldServerErrors)
}

var oldWaits = []textPattern[wait.Reason]{
	oldPattern(wait.CPU, `this node is short of CPU`),
	oldPattern(wait.Lookup, `a lookup of stored code`),
	oldPattern(wait.BucketPaused, `the bucket is paused`),
	oldPattern(wait.BucketRestarting, `the bucket's governor failed`),
	oldPattern(wait.BucketRemoved, `the bucket is being removed`),
	oldPattern(wait.ServerUnreachable, `the server is unreachable`),
	oldPattern(wait.ServerFull, `the server has reached its connection limit`),
	oldPattern(wait.DatabaseUnavailable, `database ".*" is unavailable`),
	oldPattern(wait.NoSlots, `this node holds none`),
	oldPattern(wait.NodeFull, `all \d+ connections of this node`),
	oldPattern(wait.PoolFull, `all \d+ connections are in use`),
	oldPattern(wait.Reserve, `all connections are in use except`),
	oldPattern(wait.LoginLimit, `\d+ logins to the server`),
	oldPattern(wait.TenantLimit, `".*" has reached its limit`),
	oldPattern(wait.UserLimit, `user ".*" has reached its limit`),
	oldPattern(wait.PinMargin, `the request would pin`),
	oldPattern(wait.CodeShare, `clients that have run unread stored code`),
	oldPattern(wait.LastForLookup, `the last connection is kept for`),
	oldPattern(wait.LastForCalls, `the last connection is kept until`),
	oldPattern(wait.TicketExpired, `the client's ticket has expired`),
	oldPattern(wait.PasswordRefused, `the server refused the client's password`),
	oldPattern(wait.Preparing, `the request is about to be served`),
	oldPattern(wait.ServerLogin, `a login to the server is in progress`),
}

var oldPooling = []textPattern[Diagnosis]{
	oldPattern(unreadResult, `waiting for the client to read its result`),
	oldPattern(pinnedClient, `pinned: `),
	oldPattern(idleInTransaction, `idle in a transaction`),
	oldPattern(stalledPool, `stalled: `),
	oldPattern(poolDeadlock, `possible pool deadlock: `),
	oldPattern(noisyTenant, `noisy tenant: `),
	oldPattern(slowResponses, `slow responses: `),
	oldPattern(overloaded, `overloaded: `),
	oldPattern(idleSessions, `idle sessions: `),
	oldPattern(bucketLoginRejected, `bucket login rejected: `),
}

var oldServerErrors = []textPattern[Diagnosis]{
	oldPattern(noEncryption, `.*encryption that backend_tls requires`),
	oldPattern(slowLogins, `login to .*connection_timeout reached`),
	oldPattern(cannotConnect, `connect to `),
}

// classifyProblems sets the diagnosis of a node's first problem to sent, the one that the node has reported. It
// derives missing diagnoses and kinds from the problems' texts.
func classifyProblems(all []Problem, sent Diagnosis) []Problem {
	var ledger fleet.Health
	for _, p := range all {
		if cause, found := strings.CutPrefix(p.Text, "ledger calls are failing"); found {
			ledger.Error = cause
		}
	}
	for i, p := range all {
		text, outside := strings.CutPrefix(p.Text, "not part of the fleet: ")
		state, aboutLedger := strings.CutPrefix(text, "the ledger is ")
		switch {
		case i == 0 && sent != "":
			all[i].Diagnosis = sent
		case aboutLedger:
			ledger.Ledger, _, _ = strings.Cut(state, " ")
			all[i].Diagnosis = diagnoseLedger(&ledger, outside)
		case p.Kind == "" && strings.HasPrefix(p.Text, "buckets with an error: "):
			all[i].Kind = KindServer
		}
	}
	return all
}
