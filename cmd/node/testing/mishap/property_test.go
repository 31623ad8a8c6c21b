package mishap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A property is a promise to ordinary programs. See the package comment.
type property string

const (
	right    property = "Right"
	served   property = "Served"
	recovers property = "Recovers"
	cheap    property = "Cheap"
)

var properties = []property{right, served, recovers, cheap}

const (
	firstOwnError = 50000
	lostValue     = 50035
	sharedName    = 50038
	listOfUsers   = 50046
	confusedAlias = 50047

	// pauseLength is the time without a write after which a program's work is new.
	pauseLength = 2 * time.Second
	// poolRefusals is the number of writes that a connection of a driver's pool may lose after a stall.
	poolRefusals = 4
)

// queueErrors end a wait for a connection, a pause or a lookup.
var queueErrors = []int32{50004, 50018, 50037, 50040}

// Situations that a run of many seeds must reach.
const (
	timedOut     = "a timeout"
	queueTimeout = "an error in the queue"
	excused      = "a permitted refusal without a stall"
	recovered    = "new work after a refused write"
	countedLogin = "a plain task whose logins were counted"
)

func (d *desk) violate(p property, format string, args ...any) {
	if d.violations[p] == "" {
		d.violations[p] = fmt.Sprintf(format, args...)
		d.note("!! %s", d.violations[p])
	}
}

// A standing is what may justify the refusal of a desk's next write. It follows from what the program has seen, and
// does not model the node's marks.
type standing struct {
	disturbed    bool          // a request has failed, and neither a rollback nor new work has followed
	hasFailed    bool          // a request has ever failed
	idle         time.Duration // the time between requests, since the latest failure or write
	answered     time.Time     // the end of the latest request
	lostState    *job          // the job whose change of session state has failed; only a retry makes up for that
	lostIdentity bool          // a read of an identity was refused, and no save has followed
	confused     bool          // the program has compared its number with @@SPID
	refusals     int           // writes that were refused since the latest other failure
	refusedSaves int           // new work that was refused because of lostState
}

// judge checks a response against Served and Recovers, and the results that no direct connection can confirm.
func (d *desk) judge(j *job, s step, sent time.Time, values []string, err error) {
	st := &d.standing
	st.confused = st.confused || s.excuse == confusedAlias
	st.idle += sent.Sub(st.answered)
	st.answered = time.Now()
	if err == nil {
		d.judgeResult(j, s, values)
		d.judgeSuccess(j, s)
	} else {
		d.judgeFailure(j, s, sent, err)
		st.disturbed, st.hasFailed = true, true
		if s.state && st.lostState == nil {
			st.lostState = j
		}
	}
	if s.kind == write {
		st.lostIdentity = false
	}
	if err != nil && strings.Contains(s.text, "@@IDENTITY") {
		st.lostIdentity = true
	}
	if err != nil || s.kind == write || s.kind == browse {
		st.idle = 0
	}
}

func (d *desk) judgeResult(j *job, s step, values []string) {
	switch value := strings.Join(values, ","); {
	case s.result == identity && j.failedWrite:
		d.violate(right, "it reads an identity after its insert has failed")
	case s.result == ownNumber && d.number == "":
		d.number = value
	case s.result == ownNumber && d.number != value:
		d.violate(right, "its session ID changes")
	}
}

func (d *desk) judgeSuccess(j *job, s step) {
	st := &d.standing
	switch {
	case s.state && st.lostState == j:
		st.lostState = nil
	case s.kind == read && st.refusedSaves >= 2:
		d.violate(recovers, "it stays connected after its second refused save")
	case s.kind == rollback:
		st.disturbed = false
	case s.kind == read && !j.failed && st.idle > pauseLength:
		st.disturbed = false
	case s.kind == write && st.refusals > 0:
		d.office.count(recovered)
		st.refusals = 0
	}
}

func (d *desk) judgeFailure(j *job, s step, sent time.Time, err error) {
	o, number := d.office, errorNumber(err)
	switch {
	case number == incompleteTransaction:
		d.judgeRefusal(j, s)
		return
	case d.disconnected:
		d.judgeDisconnect(s)
	case errors.Is(err, errTimeout) && o.inStall(sent) && time.Since(sent) < patience:
		o.count(timedOut)
	case slices.Contains(queueErrors, number) && o.inStall(sent) && !o.ignoresErrors:
		o.count(queueTimeout)
	case d.isExcused(j, s, number):
		o.count(excused)
	case number > 0 && number < firstOwnError && j.failed: // such as the use of a table that a failed step was to create
	case errors.Is(err, errTimeout):
		d.violate(served, "%s gets no response when it %s", s.kind, j.name)
	default:
		d.violate(served, "%s gets error %d when it %s", s.kind, number, j.name)
	}
	d.standing.refusals = 0
}

// isExcused reports whether an error is one of the exceptions of Served.
func (d *desk) isExcused(j *job, s step, number int32) bool {
	o := d.office
	switch number {
	case listOfUsers:
		return s.excuse == number
	case lostValue:
		return s.excuse == number || s.result == identity && j.failedWrite
	case confusedAlias: // a client that is pinned anyway, or whose database uses @@SPID, has the server's number
		return d.standing.confused && !d.sqlrdd && !o.has(func(f feature) bool { return f.usesSPID })
	case sharedName:
		announced := o.has(func(f feature) bool { return f.announcesNames })
		return s.excuse == number && j.holds && !announced && !d.sqlrdd && o.isFirstCall(d.application, j.began)
	}
	return false
}

// judgeRefusal judges error 50044.
func (d *desk) judgeRefusal(j *job, s step) {
	st := &d.standing
	d.office.count(refusedWrite)
	if s.kind != commit {
		st.refusals++
	}
	switch {
	case d.disconnected:
		d.judgeDisconnect(s)
	case s.kind == read && !(s.result == identity && j.failedWrite):
		d.violate(served, "a read is refused when it %s", j.name)
	case d.pool != "" && st.refusals > poolRefusals:
		d.violate(recovers, "a connection of %s loses more than %d writes", d.pool, poolRefusals)
	case st.disturbed, st.lostIdentity:
	case st.lostState != nil:
		if d.pool == "" && s.kind == write && strings.Contains(s.text, "{row}") {
			st.refusedSaves++
		}
	case st.hasFailed:
		d.violate(recovers, "its new work is refused")
	default:
		d.violate(served, "%s is refused, although it follows no refusal", s.kind)
	}
}

// judgeDisconnect permits a disconnect of a program that cannot recover otherwise, or whose pool replaces the connection.
func (d *desk) judgeDisconnect(s step) {
	switch st := &d.standing; {
	case st.lostState != nil, d.pool != "" && st.disturbed:
	case st.hasFailed:
		d.violate(recovers, "it is disconnected at %s", s.kind)
	default:
		d.violate(served, "it is disconnected at %s", s.kind)
	}
}

// compare checks Right: the desk's answers and rows against those of its twin, which has taken the same steps directly.
func (d *desk) compare(twin *desk, stored, want map[string][]string) {
	for i, j := range d.jobs {
		var present, missing int
		for k, a := range j.answers {
			if a.comparable && !slices.Equal(a.values, twin.jobs[i].answers[k].values) {
				d.violate(right, "it reads a wrong value when it %s: %q, want %q", j.name, a.values, twin.jobs[i].answers[k].values)
			}
			key := d.rowKey(j, k)
			switch got := stored[key]; {
			case len(got) == 0 && len(want[key]) == 0:
			case len(got) == 0:
				missing++
				if d.mode == automatic && a.err == nil {
					d.violate(right, "an acknowledged write is missing when it %s: row %s", j.name, key)
				}
			case slices.Equal(got, want[key]), a.stale && len(got) == 1:
				present++
			default:
				d.violate(right, "it stores a wrong value when it %s: row %s is %q, want %q", j.name, key, got, want[key])
			}
		}
		if d.mode == manual && !j.outcome.permits(present, missing) {
			d.violate(right, "its transaction is %s when it %s: job %d has %d of %d rows", j.outcome, j.name, j.id, present, present+missing)
		}
	}
}

// permits reports whether a transaction with this outcome may have so many of its rows.
func (o outcome) permits(present, missing int) bool {
	switch o {
	case committed:
		return missing == 0
	case abandoned:
		return present == 0
	}
	return present == 0 || missing == 0
}
