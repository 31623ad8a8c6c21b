package atomicity

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// newWorkPause is the idle time after which a program's request can count as new work.
const newWorkPause = 2 * time.Second

// An effect classifies a request by its name, independently of the node's analyzer.
type effect string

const (
	reads         effect = "read"
	locks         effect = "lock"
	setsOptions   effect = "SET"
	changesState  effect = "change of session state"
	begins        effect = "BEGIN"
	nests         effect = "nested BEGIN, COMMIT or savepoint"
	writes        effect = "write"
	prepares      effect = "preparing of a write"
	writesAlone   effect = "write in autocommit mode"
	commits       effect = "commit"
	rollsBackAll  effect = "rollback"
	resetsSession effect = "reset"
)

var (
	readRequest    = regexp.MustCompile(`^(SELECT @@IDENTITY )?SELECT id FROM rates$|^SELECT @@ERROR$|CREATE TABLE #`)
	lockRequest    = regexp.MustCompile(`^SELECT id FROM rates WITH \(\w+\)$`)
	optionRequest  = regexp.MustCompile(`(?i)^SET \w+ (ON|OFF) ?$`)
	nestingRequest = regexp.MustCompile(`^(BEGIN|COMMIT|SAVE|ROLLBACK) TRAN`)
)

func (p *program) effectOf(q request) effect {
	switch name := q.name; {
	case name == reset.name:
		return resetsSession
	case name == p.mode.commit.name:
		return commits
	case name == p.mode.rollback.name, name == guardedRollback.name:
		return rollsBackAll
	case optionRequest.MatchString(name):
		return setsOptions
	case q.begins:
		return begins
	case nestingRequest.MatchString(name):
		return nests
	case strings.HasPrefix(name, setDateFirst):
		return changesState
	case name == rpcName(tds.ProcPrepare):
		return prepares
	case lockRequest.MatchString(name):
		return locks
	case readRequest.MatchString(name), strings.HasPrefix(name, "RPC") && !q.writes:
		return reads
	case q.alone:
		return writesAlone
	}
	return writes
}

// A skip is a request that Sluice has refused, or that has timed out because it waited in Sluice.
type skip struct {
	key    string // see request.key
	effect effect
	cause  string
	sent   time.Time
	// certain means that the node must refuse the writes that follow. Otherwise it only may: the request has reached
	// the server, or the program cannot tell how long it has waited.
	certain bool
}

func (s skip) onlyRead() bool { return s.effect == reads || s.effect == locks }

func (s skip) losesState() bool { return s.effect == changesState || s.effect == resetsSession }

// A history models the rules for skipped requests in docs/reference/waits.md.
type history struct {
	skips []skip // those whose mark may be in force, with distinct keys

	mayHaveWritten   bool // in the current transaction
	upgraded         bool // the program may have passed to another process, which cannot recognize the retry of a transaction's write
	mayBeNested      bool
	mayHideSavepoint bool      // the transaction has run code that the node cannot read
	mayHaveState     bool      // a change of session state may have run, so that a skipped one changes nothing
	ended            bool      // a timeout under XACT_ABORT has ended the transaction, and no BEGIN has followed
	lostWrite        bool      // that timeout may have rolled back a write
	lacksIdentity    bool      // a write was skipped, and no write, rollback or reset has followed
	refusals         int       // of writes, since the program last had no mark
	lastSkip         time.Time // when the last skipped request was sent
}

var outlastCommits = []effect{changesState, resetsSession, writesAlone, prepares, reads, locks}

func (h *history) has(match func(skip) bool) bool { return slices.ContainsFunc(h.skips, match) }

// endTransaction forgets the transaction, and the skips that do not outlive it.
func (h *history) endTransaction(outliving ...effect) {
	skips := slices.DeleteFunc(h.skips, func(s skip) bool { return !slices.Contains(outliving, s.effect) })
	*h = history{skips: skips, mayHaveState: h.mayHaveState, upgraded: h.upgraded, lacksIdentity: h.lacksIdentity, refusals: h.refusals}
}

// retriedBy reports whether q is an exact retry that ends the mark.
func (h *history) retriedBy(q request) bool {
	return len(h.skips) == 1 && h.skips[0].key == q.key && h.skips[0].certain && !h.ended && !h.lostWrite
}

// mayRefuse reports whether the node may answer a request with error 50044.
func (h *history) mayRefuse(q request, e effect) bool {
	if h.lacksIdentity && strings.HasPrefix(q.name, readIdentity) {
		return true
	}
	if len(h.skips) == 0 || h.retriedBy(q) && !(h.upgraded && h.skips[0].effect != writesAlone) {
		return false
	}
	switch e {
	case writes, writesAlone, nests:
		return true
	case commits:
		return h.lostWrite || h.has(func(s skip) bool { return !s.onlyRead() })
	}
	return false
}

// requiredRefusal returns the skip because of which the node must refuse a write, if there is one.
func (h *history) requiredRefusal(q request) (_ skip, required bool) {
	for _, s := range h.skips {
		endsWithNewWork := s.effect != writes && s.effect != changesState
		// A program that has been refused once and still sends the same statement with new values has given up.
		if s.effect == writesAlone && q.alone && len(h.skips) > 1 {
			continue
		}
		if s.certain && s.key != q.key && (!endsWithNewWork || time.Since(s.sent) < newWorkPause) {
			return s, true
		}
	}
	return skip{}, false
}

// admitted records a request that the node may have let end the mark, whatever became of that request.
func (h *history) admitted(q request, e effect) {
	for i, s := range h.skips {
		endsWork := e == rollsBackAll && s.effect != changesState || e == commits && s.effect != changesState && !s.onlyRead()
		if s.key == q.key || s.effect == locks && e == locks || endsWork || e == resetsSession {
			h.skips[i].certain = false
		}
	}
}

// ran records a request that the server has run, whatever its result.
func (h *history) ran(q request, e effect, succeeded, retried bool) {
	switch {
	case !succeeded:
	case e == resetsSession:
		*h = history{upgraded: h.upgraded}
	case e == rollsBackAll && h.ended && h.mayHideSavepoint && namedRollback.MatchString(q.name):
		// Without a transaction, no response shows whether the name was that of a savepoint.
	case e == rollsBackAll:
		h.endTransaction(changesState, resetsSession)
		h.lacksIdentity = false
	case e == commits:
		h.endTransaction(outlastCommits...)
	case retried, q.stores():
		h.skips, h.refusals = nil, 0
		h.lacksIdentity = h.lacksIdentity && !q.stores()
	case e == begins:
		h.ended = false
	case q.name == innerCommit:
		h.mayBeNested = h.has(func(s skip) bool { return s.effect == nests || s.effect == begins })
	}
}

func (h *history) add(s skip) {
	if i := slices.IndexFunc(h.skips, func(earlier skip) bool { return earlier.key == s.key }); i >= 0 {
		h.skips[i] = s
		return
	}
	h.skips = append(h.skips, s)
}

// causeOfSkip returns why the node may count a request as skipped, or "".
func (p *program) causeOfSkip(r result) string {
	number := errorNumber(r.Response)
	switch {
	case r.timeout != "":
		return r.timeout
	case r.canceled && (r.waited > blameTime || r.discardedRefusal):
		return "a late cancel"
	case number < firstSluiceError:
		return ""
	case p.limit != 0 && r.waited >= p.limit && !r.refusedBefore(p.limit):
		return errorAtLimit
	}
	return refusal
}

// noteResult checks a request's result against the history, and adds it.
func (p *program) noteResult(q request, r result, sent time.Time) {
	h, e := &p.history, p.effectOf(q)
	if s, required := h.requiredRefusal(q); required && q.stores() && r.succeeded() {
		p.violate("a write runs after a skipped %s", s.effect)
	}
	retried := h.retriedBy(q) && (q.stores() || !h.upgraded) // a BEGIN runs even if the node cannot recognize the retry
	if retried && r.succeeded() {
		p.uses(retryOf(e))
	}
	if h.ended && q.stores() && r.succeeded() && !p.transfer.stored {
		p.transfer.outcome = withoutTransaction
	}
	opensAnother := e == begins && len(h.skips) > 0 && !h.ended && !retried
	h.mayBeNested = h.mayBeNested || opensAnother || e == nests && strings.HasPrefix(q.name, "BEGIN")
	if !r.skipped() {
		h.mayHaveWritten = h.mayHaveWritten || e == writes || e == locks
	}
	if !r.refusedForMark() {
		h.admitted(q, e)
	}
	switch cause := p.causeOfSkip(r); {
	case p.disconnected:
	case e == commits && r.refusedForMark():
		h.endTransaction(outlastCommits...)
	case cause != "":
		if (r.refusedForMark() || r.discardedRefusal) && e != reads {
			h.refusals++
		}
		p.noteSkip(skip{key: q.key, effect: e, cause: cause, sent: sent, certain: r.skipped()}, r)
	default:
		h.ran(q, e, r.succeeded(), retried)
	}
	h.mayHaveState = h.mayHaveState || e == changesState && !r.skipped()
}

func (p *program) noteSkip(s skip, r result) {
	h := &p.history
	inTransaction := p.transfer.begun || p.autocommitOff || r.hadDescriptor
	if s.effect == setsOptions {
		return
	}
	h.lastSkip = s.sent
	mayInsert := s.effect == writes || s.effect == writesAlone || s.effect == prepares // a passed mark does not say which
	h.lacksIdentity = h.lacksIdentity || mayInsert
	switch s.effect {
	case changesState:
		s.certain = s.certain && !h.mayHaveState
	case prepares, commits, rollsBackAll, resetsSession:
		s.certain = false
	}
	h.add(s)
	if r.canceled && p.xactAbort && inTransaction && s.effect != writesAlone {
		h.ended = !p.mode.implicit
		h.lostWrite = h.lostWrite || h.mayHaveWritten
	}
	if !slices.Contains(p.survived, s.cause) {
		p.survived = append(p.survived, s.cause)
	}
}

func retryOf(e effect) string { return "an exact retry of a " + string(e) }

// skipped reports whether the request has certainly been skipped, and has not run.
func (r result) skipped() bool {
	return r.timeout == timeoutInNode && !r.reachedServer || errorNumber(r.Response) >= firstSluiceError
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
