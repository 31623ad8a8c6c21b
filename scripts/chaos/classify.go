package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/scripts/load"
)

// failureKind is how a client's session failed.
type failureKind int

const (
	failedUnexplained failureKind = iota // an error that no fault explains
	failedBusy                           // refused for lack of capacity, as documented
	failedDraining                       // the node is shutting down
	failedFenced                         // the node was fenced and closed its server connections
	failedServer                         // the node could not reach the server, or lost it
	failedNetwork                        // the connection was refused, was closed or timed out
	failedKilled                         // the server reported that the session was killed
	failedRole                           // the server is not the primary
)

// failure is a session that failed.
type failure struct {
	began, at time.Time // when the session began and when it failed
	node      int       // 0: unknown, because the client used the load balancer
	kind      failureKind
	text      string
}

// classify returns the kind of a client error, and a short text that is the same for each cause.
func classify(err error) (failureKind, string) {
	var e mssql.Error
	if errors.As(err, &e) {
		return classifyNumber(e)
	}
	if text, ok := load.OfNetwork(err); ok {
		return failedNetwork, text
	}
	if strings.Contains(err.Error(), "did not get cancellation confirmation") {
		// go-mssqldb reports this when a canceled request gets an error response.
		return failedNetwork, "no answer in time, then an error"
	}
	return failedUnexplained, err.Error()
}

// isOthersTable reports whether a client found a temporary table that it did not create.
func isOthersTable(err error) bool {
	var e mssql.Error
	return errors.As(err, &e) && e.Number == objectExists
}

// SQL Server error numbers.
const (
	sessionKilled  = 596
	objectExists   = 2714
	readOnly       = 3906
	mirrorDatabase = 954
	roleResolving  = 983
	cannotOpen     = 4060 // sent after error 954
)

func classifyNumber(e mssql.Error) (failureKind, string) {
	if len(e.All) > 0 && e.All[0].Number == readOnly {
		e = e.All[0] // error 266 follows it in a transaction
	}
	cause, class := refusal.Cause(e.Number), load.OfServer(e).Class
	text := fmt.Sprintf("%d %s", e.Number, cause)
	switch {
	case e.Number == sessionKilled:
		return failedKilled, fmt.Sprintf("%d of the server", e.Number)
	case slices.Contains([]int32{readOnly, mirrorDatabase, roleResolving, cannotOpen}, e.Number):
		return failedRole, fmt.Sprintf("%d of the server", e.Number)
	case class == load.SQL:
		return failedUnexplained, fmt.Sprintf("%d (not documented): %s", e.Number, e.Message)
	case class == load.Busy:
		return failedBusy, text
	case cause == refusal.Draining:
		return failedDraining, text
	case cause == refusal.SlotLost:
		return failedFenced, text
	case cause == refusal.BackendUnavailable, cause == refusal.BackendLost:
		return failedServer, text
	}
	return failedUnexplained, text + ": " + e.Message // no client of this rig should get this error
}

// faultGrace is the margin for blaming a client's error on a fault that has ended. The fault
// remains a possible cause for the slot timeout, in which the fleet detects a dead node, plus
// faultGrace.
const faultGrace = 4 * time.Second

// unexplained is the result of likelyCause if no fault accounts for a failure.
const unexplained = ""

// likelyCause names the fault that most likely caused a failure. The latest one wins a tie.
func likelyCause(f failure, done []Mark, hold time.Duration) string {
	switch f.kind {
	case failedBusy:
		return "no capacity"
	case failedUnexplained:
		return unexplained
	}
	why, best := unexplained, impossible
	for _, m := range done {
		after := m.To.IsZero() || f.at.Before(m.To.Add(hold+faultGrace))
		if m.Step.Fault.harmless() || f.at.Before(m.From) || !after {
			continue
		}
		if l := likelihoodOf(m.Step, f); l > impossible && l >= best {
			why, best = string(m.Step.Fault), l
		}
	}
	return why
}

// likelihood is how likely a fault is to cause a failure.
type likelihood int

const (
	impossible likelihood = iota
	possible
	likely
)

// likelihoodOf rates the fault in s as a likely, possible or impossible cause of f. It considers
// the kind of failure and the node, but not the time.
func likelihoodOf(s Step, f failure) likelihood {
	if s.Fault == Upgrade { // an upgrade must not disconnect any client
		return impossible
	}
	when := func(is bool, l likelihood) likelihood {
		if is {
			return l
		}
		return impossible
	}
	ofNode := s.Fault.affectsNode() && (s.Node == f.node || f.node == 0)
	switch f.kind {
	case failedKilled:
		return when(s.Fault == BackendKill || s.Fault == ServerAway || s.Fault == ServerOver, likely)
	case failedRole:
		// A node that knows no primary uses a readable secondary while the primary is down.
		return max(when(s.Fault.failsOver(), likely), when(s.Fault == ServerAway, possible))
	case failedDraining:
		return when(ofNode && (s.Fault == Leave || s.Fault == Join), likely)
	case failedFenced:
		return when(ofNode || s.Fault.cuts() || faults[s.Fault].target == targetRedis, likely)
	case failedServer:
		return max(when(s.Fault.affectsServer(), likely), when(ofNode, possible))
	}
	return max(when(ofNode, likely), when(s.Fault.cuts() || !s.Fault.affectsNode(), possible))
}
