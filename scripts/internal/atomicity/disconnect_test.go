package atomicity

import (
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// The errors of Sluice that may close a program's connection. docs/reference/disconnects.md lists the causes.
const (
	noServer              = 50003
	draining              = 50006
	backendLost           = 50007
	lostValue             = 50035
	cannotFollow          = 50036
	incompleteTransaction = 50044
)

// waitErrors end a wait: for a server, for a connection, for the two kinds of pauses, and for stored code.
var waitErrors = []int32{noServer, 50004, 50018, 50037, 50040}

// drainingUpgrade is the upgrade that drains the process to which a program has logged in, if the program is still there.
const drainingUpgrade = 3

// pooledRefusals is the number of refused writes that a program with a pool survives.
const pooledRefusals = 3

// changesSession matches the requests that a client cannot safely continue without.
var changesSession = regexp.MustCompile(`(?i)BEGIN|#|SET (IMPLICIT|ANSI|XACT|DATEFIRST)|reset`)

// causeOfDisconnect returns the cause for which the node may have disconnected the program at a request, or "".
func (p *program) causeOfDisconnect(q request, r result) string {
	number := errorNumber(r.Response) // 0 for an idle client, which gets no error
	failure := p.justifyingFailure(r.waited)
	switch {
	case number == incompleteTransaction && p.history.mayRefuse(q, p.effectOf(q)):
		return p.causeOfFatalRefusal(q)
	case (number == backendLost || number == 0) && p.metOutage:
		return "the loss of a server connection"
	case (number == backendLost || number == 0) && failure != "":
		return failure
	case (number == draining || number == 0) && p.upgrades >= drainingUpgrade:
		return "a drain"
	case number == cannotFollow && p.formerServer:
		return "a pin on a former server"
	case number == lostValue && q.name == errorCheck:
		return "a read of a lost value"
	case !slices.Contains(waitErrors, number):
		return ""
	case q.name == errorCheck:
		return "a refused check of @@ERROR"
	case p.ignoresErrors: // its waits have no limit
		return ""
	case number == noServer && changesSession.MatchString(q.name), number == noServer && q.name == rpcName(tds.ProcCursorOpen):
		return "a BEGIN or change of session state that expires in an outage"
	}
	return ""
}

// causeOfFatalRefusal returns why the program cannot continue after the node has refused q because of a skipped request, or "".
func (p *program) causeOfFatalRefusal(q request) string {
	switch e := p.effectOf(q); {
	case e != commits && p.history.refusals > 0 && p.history.has(skip.losesState):
		return "a second refused save after skipped session state"
	case p.history.refusals >= pooledRefusals && strings.HasPrefix(q.name, "RPC") && p.client.Version != tds.V71 && !p.ignoresErrors:
		return "a fourth refused write of a program that sends parameters"
	case e == commits && p.mode.switches:
		return "a refused commit that turns autocommit on"
	case q.name == innerCommit, e == commits && p.history.mayBeNested:
		return "a refused commit in a nested transaction"
	case e == commits && p.xactAbort && p.history.upgraded:
		return "a refused commit after an upgrade, under XACT_ABORT"
	case e == commits && (p.metOutage || len(p.relay.unresolvedFailures()) > 0):
		return "a refused commit whose rollback fails"
	}
	return ""
}

// refusedForMark reports whether the node has refused a request after a skipped one, and kept the connection.
func (r result) refusedForMark() bool {
	return errorNumber(r.Response) == incompleteTransaction && !endsConnection(r.err)
}

func (p *program) checkRefusal(q request) {
	switch e := p.effectOf(q); {
	case !p.history.mayRefuse(q, e):
		p.violate("error %d without a permitted cause, at %s", incompleteTransaction, q.name)
	case e == commits && p.mode.switches:
		p.violate("the commit fails, and leaves the driver in manual mode")
	case e == commits:
		p.seen.add(failedCommit)
	default:
		for _, s := range p.history.skips {
			p.seen.add(refusedAfter(s.cause))
		}
	}
}

func refusedAfter(cause string) string { return "a refused write after " + cause }

func (p *program) checkDisconnect(q request, r result) {
	if cause := p.causeOfDisconnect(q, r); cause != "" {
		p.seen.add(cause)
		return
	}
	p.violate("the program is disconnected without a permitted cause, at %s: %v", q.name, r.err)
}
