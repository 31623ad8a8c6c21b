package limits

// Rule identifies a protocol rule that tests can disable, to check that the simulator
// detects the resulting violation.
type Rule uint

// The rules that can be disabled. R1 to R20 are defined in DESIGN.md.
const (
	RuleReplid         Rule = iota // R6: a store with a new replication ID is distrusted
	RuleEpoch                      // R6: a Sync of another epoch is refused
	RuleSeq                        // R4: a duplicate Sync is executed once
	RuleKnown                      // R13: a session gets no slots before all other sessions know of it
	RuleAllKnown                   // R12a: recovery waits for every known session
	RuleComplete                   // R12a: recovery waits for a complete member list
	RuleJoin                       // R14: a delayed Join does not count as a Reassert
	RuleReapEpoch                  // R10: a Reap is valid only in its own epoch
	RuleRenewals                   // R10: a session renewed since it was observed is not reaped
	RuleConsent                    // R10: a Reap needs the witnesses' consent
	RulePins                       // R10: consent counts only from the recorded boot ID of a witness
	RuleBooked                     // R10: reaping a session known only from witness reports needs a quorum
	RuleReturn                     // R4: returned slots are deducted before the Sync is sent
	RuleSendTime                   // R5: the slot timeout starts when a renewal is sent
	RuleReplyMatch                 // R4: only the reply to the call in flight is accepted
	RuleFence                      // R3: a node closes its connections before its slots expire
	RuleDead                       // R9: heartbeats of a dead session are rejected
	RulePromise                    // R9: a witness does not consent to a death while its promise is valid
	RuleHeartbeatOrder             // R7: an out-of-order heartbeat is ignored
	RuleHeartbeatPin               // R7: a promise counts only from the recorded boot ID of a witness
	RuleReportWait                 // R12b: recovery waits before it finishes without missing sessions
	RuleReportOld                  // R12b: a recently started witness's report does not count
	RuleReportBook                 // R12b: sessions with a promise keep their reported slots
	RuleReportAll                  // R12b: a witness rejects a session that its report omitted
	RuleLoanEnd                    // R16: a loan ends before the lender's slots expire
	RuleLoanFirst                  // R16: the lender deducts a slot before lending it
	RuleLoanSend                   // R16: the borrower times a loan from when it sent the request
	RuleLoanSession                // a loan that may have been transferred to a session ends with that session
	RuleMoveHold                   // a slot is not reused while the outcome of its Move is unknown
	RuleLeaveLoans                 // R19: a session leaves only when it has no lent slots
	RuleObservedEpoch              // R8: renewal counts are compared only within one epoch
	RuleObservedSilent             // R10: consent counts only for a session that stayed silent
	RuleListAck                    // R13: a session knows a member list only once it has acknowledged it
	RuleDeclareOrder               // an outdated Declare is ignored
	RuleServerEnd                  // R2: a slot is free when the server has ended the connection
	RuleKeepAlive                  // R2: if the server does not respond, a slot is free after its keep-alive timeout
	RuleLeaveEnds                  // R19: a dead process leaves only when no server has its connections
	RuleLoanServer                 // R16: lent slots are reused only when no server has their connections
	RuleSilentServer               // R10: a session is reaped only when no server has its connections
	RuleWentBack                   // R6: a store that was rolled back is distrusted
	ruleCount
)

var ruleNames = [ruleCount]string{
	"replid", "epoch", "seq", "known", "all-known", "complete", "join", "reap-epoch", "renewals", "consent", "pins", "booked",
	"return", "send-time", "reply-match", "fence", "dead", "promise", "heartbeat-order", "heartbeat-pin", "report-wait", "report-old", "report-book", "report-all",
	"loan-end", "loan-first", "loan-send", "loan-session", "move-hold", "leave-loans", "sight-epoch", "sight-silent", "list-ack", "declare-order",
	"server-end", "keep-alive", "leave-ends", "loan-server", "silent-server", "went-back",
}

func (r Rule) String() string { return ruleNames[r] }

// ruleSet is a set of rules that are switched off.
type ruleSet uint64

func (r ruleSet) has(x Rule) bool { return r&(1<<x) != 0 }

// loanEndsWithSession reports whether a loan must end together with the session that the borrower
// named to the lender. The ledger may have transferred the slots to that session, and
// would free them when it ends.
func (r ruleSet) loanEndsWithSession(session Session) bool {
	return session != "" && !r.has(RuleLoanSession)
}

// epochsDiffer reports whether a and b are different epochs, whose slot counts must not be
// mixed (R6).
func (r ruleSet) epochsDiffer(a, b Epoch) bool { return a != b && !r.has(RuleEpoch) }
