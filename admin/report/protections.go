package report

import (
	"fmt"
	"strconv"
	"strings"
)

// This file turns the programs' behavior into settings. It only ever adds a protection, because a behavior that was
// not seen may still occur.

const reservePerNode = 2

// reserve returns the reserve_connections for programs that use two connections.
func (s settings) reserve() int { return reservePerNode * s.allNodes }

// reserved returns how many connections reserve_connections can take after the report's steps. The key applies to the
// fleet, and each node rounds its share up.
func (b *Bucket) reserved(s settings) int {
	return reservedOn(s.allNodes, max(b.Reserve, b.lowestReserve+b.missingReserve(s)))
}

func reservedOn(nodes, reserve int) int {
	if reserve == 0 {
		return 0
	}
	return reserve + nodes - 1
}

// missingReserve returns by how much the bucket's reserve_connections should rise.
func (b *Bucket) missingReserve(s settings) int {
	if b.Measures() || b.Programs.Processes.SecondConnection == 0 {
		return 0
	}
	return max(s.reserve()-b.lowestReserve, 0)
}

// wantsInspection reports whether the observed programs leave transactions open after a read, which can be released.
func (o *Observation) wantsInspection() bool {
	t := o.Programs.Transactions
	return !o.Measures() && (t.OpenAfterRead > t.Kept || t.Unproven > 0)
}

func (b *Bucket) lacksInspection() bool {
	return b.Status == Ready && b.wantsInspection() && !b.InspectTransactions
}

// missingRoom returns how many connections the limit lacks for a new reserve and for inspection. Both take theirs
// from the limit, while each observed client still holds one.
func (b *Bucket) missingRoom(s settings) int {
	added := b.missingReserve(s)
	if b.lacksInspection() {
		added += s.allNodes
	}
	if b.Status != Ready || added == 0 {
		return 0
	}
	return max(b.PeakConnections+b.Unobserved+b.lowestReserve+added-b.MaxConnections, 0)
}

// protectionKeys returns the lines of YAML that a bucket needs together with transaction pooling.
func (b *Bucket) protectionKeys(s settings) (lines string) {
	if b.Programs.Transactions.UnprotectedCommits > 0 {
		lines += "    ignores_errors: true # also in routes that set it to false\n"
	}
	switch {
	case b.missingReserve(s) == 0:
	case b.missingRoom(s) > 0:
		lines += fmt.Sprintf("    # Once the limit is raised, also set reserve_connections: %d\n", s.reserve())
	default:
		lines += fmt.Sprintf("    reserve_connections: %d # %d per node\n", max(s.reserve(), b.Reserve), reservePerNode)
	}
	return lines
}

// addPreparations adds the steps that precede transaction pooling. They have no YAML, because a user may apply all
// printed settings at once, and these depend on the server.
func (r *Report) addPreparations(s settings) {
	var tight, uninspected []string
	for _, b := range r.bucketsWhere(hasStatus(Ready)) {
		id := strconv.QuoteToASCII(b.ID)
		if n := b.missingRoom(s); n > 0 {
			tight = append(tight, fmt.Sprintf("to %d for %s", b.MaxConnections+n, id))
		}
		if b.lacksInspection() {
			uninspected = append(uninspected, id)
		}
	}
	if len(tight) > 0 {
		r.Steps = append(r.Steps, Step{Text: "The settings below reserve connections within the limit. If the server can take more, raise max_connections " + strings.Join(tight, ", ") + "."})
	}
	if len(uninspected) > 0 {
		r.Steps = append(r.Steps, Step{Text: "Run sluice verify with the bucket's login, which needs VIEW SERVER STATE. " +
			`Only if its verdict on inspection is "safe" or "safe with limits", set inspect_transactions: true for ` + strings.Join(uninspected, ", ") + "."})
	}
}
