package atomicity

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// The errors of Sluice that may close a program's connection. docs/reference/disconnects.md lists the causes.
const (
	draining              = 50006
	backendLost           = 50007
	lostValue             = 50035
	cannotFollow          = 50036
	incompleteTransaction = 50044
)

// waitErrors end a wait: for a server, for a connection, for the two kinds of pauses, and for stored code.
var waitErrors = []int32{50003, 50004, 50018, 50037, 50040}

// drainingUpgrade is the upgrade that drains the process to which a program has logged in, if the program is still there.
const drainingUpgrade = 3

// These expressions classify the program's requests by their names, independently of the node's analyzer.
var (
	changesSession = regexp.MustCompile(`(?i)BEGIN|#|SET (IMPLICIT|ANSI|XACT|DATEFIRST)`)
	onlyReads      = regexp.MustCompile(`^(SELECT @@IDENTITY )?SELECT id FROM rates( WITH \(\w+\))?$`)
)

// noteSkipped records whether the program's transaction may be incomplete after a request.
func (p *program) noteSkipped(q request, r result) {
	refused := errorNumber(r.Response) >= firstSluiceError
	switch {
	case r.succeeded() && (p.restarts(q) || q.name == p.mode.commit.name), r.failedCommit():
		p.skipped = ""
	case p.mode.commit.send == nil, onlyReads.MatchString(q.name) && !p.xactAbort:
	case r.timeout != "":
		p.skipped = r.timeout
	case refused && !p.ignoresErrors && r.waited >= p.limit && p.limit != 0:
		p.skipped = errorAtLimit
	case p.skipped == "" && r.canceled && p.ignoresErrors && r.waited > blameTime:
		p.skipped = "a late cancel"
	}
	if p.skipped != "" && !p.disconnected && !slices.Contains(p.survived, p.skipped) {
		p.survived = append(p.survived, p.skipped)
	}
}

var reportedWait = regexp.MustCompile(`waited ([\w.]+)\)`)

// refusedBefore reports whether the node's error states a shorter wait. On a busy machine, result.waited can be much longer.
func (r result) refusedBefore(limit time.Duration) bool {
	m := reportedWait.FindStringSubmatch(r.err.Error())
	if m == nil {
		return false
	}
	waited, err := time.ParseDuration(m[1])
	return err == nil && waited < limit
}

// restarts reports whether q is a request with which the program leaves a failed transaction behind.
func (p *program) restarts(q request) bool {
	return q.name == p.mode.rollback.name || q.name == p.mode.begin.name && !p.transfer.begun
}

// causeOfDisconnect returns the cause for which the node may have disconnected the program at a request, or "".
func (p *program) causeOfDisconnect(q request, r result) string {
	number := errorNumber(r.Response) // 0 for an idle client, which gets no error
	failure := p.justifyingFailure(r.waited)
	switch {
	case number == incompleteTransaction && p.skipped != "" && !p.restarts(q) && !onlyReads.MatchString(q.name):
		return "a program that continues after " + p.skipped
	case (number == backendLost || number == 0) && p.metOutage:
		return "the loss of a server connection"
	case (number == backendLost || number == 0) && failure != "":
		return failure
	case (number == draining || number == 0) && p.upgrades >= drainingUpgrade:
		return "a drain"
	case number == cannotFollow && p.formerServer:
		return "a pin on a former server"
	case number == lostValue && (q.name == errorCheck || strings.Contains(q.name, "@@IDENTITY") && (p.xactAbort || p.ignoresErrors)):
		return "a read of a lost value"
	case !slices.Contains(waitErrors, number):
		return ""
	case q.name == errorCheck:
		return "a refused check of @@ERROR"
	case p.ignoresErrors: // its waits have no limit
		return ""
	case changesSession.MatchString(q.name), q.name == rpcName(tds.ProcCursorOpen) && !p.transfer.begun:
		return "a refused BEGIN or change of session state"
	case p.xactAbort && p.mode.commit.send != nil:
		return "a refusal under XACT_ABORT"
	}
	return ""
}

// failedCommit reports whether the node has rolled back an incomplete transaction, and kept the connection. It must
// not do that with ignores_errors.
func (r result) failedCommit() bool {
	return errorNumber(r.Response) == incompleteTransaction && !endsConnection(r.err)
}

func (p *program) checkFailedCommit(q request) {
	if p.ignoresErrors || p.skipped == "" || q.name != p.mode.commit.name {
		p.violate("error %d without a permitted cause, at %s", incompleteTransaction, q.name)
		return
	}
	p.seen.add("a commit that fails after " + p.skipped)
}

func (p *program) checkDisconnect(q request, r result) {
	if cause := p.causeOfDisconnect(q, r); cause != "" {
		p.seen.add(cause)
		return
	}
	p.violate("the program is disconnected without a permitted cause, at %s: %v", q.name, r.err)
}
