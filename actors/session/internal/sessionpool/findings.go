package sessionpool

import (
	"cmp"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/observation/readiness"
)

// findings records the decisions of one client's txpool.Shadow for the readiness report and the metrics. It
// implements txpool.Observer. The lock of the observer guards it.
type findings struct {
	config   *Observing
	app      string
	refusals txpool.Refusals
	tables   tableFindings
	record   *readiness.Client
	timer    *time.Timer // calls observer.review

	need           readiness.Need // the client's need for a connection after the shadow's last request
	causes         []readiness.Cause
	pause          readiness.Pause
	countedReasons statement.ReasonSet // the reasons of the current pins, which Observing.Pins has counted
	callsCounted   bool                // Observing.Calls has counted this client
}

// MayRead implements txpool.Observer.
func (f *findings) MayRead() bool { return f.config.MayRead() }

// Wake implements txpool.Observer.
func (f *findings) Wake() { f.timer.Reset(0) }

// Called implements txpool.Observer.
func (f *findings) Called() {
	if !f.callsCounted && !f.config.Silenced.Has(statement.UnseenCode) {
		f.callsCounted = true
		f.config.Calls(f.app).Inc()
	}
}

// Unread implements txpool.Observer.
func (f *findings) Unread(ref statement.Reference) {
	name := strings.TrimLeft(ref.Database+"."+ref.Schema+"."+ref.Name, ".")
	f.record.Note(readiness.Cause{Reason: readiness.ReasonUnread, Object: name})
}

// Ran implements txpool.Observer. It records the warnings that do not pin, such as a use of HOST_NAME().
func (f *findings) Ran(v *statement.Verdict) {
	note := func(reason string) { f.record.Note(readiness.Cause{Reason: reason, Statement: v.Digest}) }
	if (v.LoginValues()|v.SessionColumns())&statement.LoginHostName != 0 {
		note(readiness.ReasonHostName)
	}
	if v.Effects&(statement.NeedsError|statement.NeedsRowCount) != 0 {
		note(readiness.ReasonEarlierValue)
	}
	if reason := f.refusals.Of(v); reason != "" {
		note(reason)
	}
	if v.FetchesSPID() && !(f.config.Silenced | statement.SetOf(v.Reasons()...)).Has(statement.SPID) {
		note(readiness.ReasonSPIDReturned)
	}
}

// recordIdle records what the client would hold after a request.
func (f *findings) recordIdle(h txpool.IdleState) {
	if due := f.recordTables(h.NewTables); due > 0 {
		h.Due = min(due, cmp.Or(h.Due, due))
	}
	if h.Due > 0 {
		f.timer.Reset(h.Due)
	}
	if h.Queries > 0 {
		f.record.Queried(h.Queries)
	}
	pins := f.countPins(h.Pins)
	for i := range pins {
		switch {
		case pins[i].Reason != statement.TempTable.String():
		case f.tables.refused:
			pins[i].Object += " is not saved: the server has failed the self-check"
		case h.WhyNotSaved != 0:
			pins[i].Object += " is not saved: " + h.WhyNotSaved.String()
		}
	}
	f.causes = nil
	f.pause = h.Pause
	switch {
	case len(pins) > 0 && h.Reason != idlepolicy.InTransaction: // a pin that ends inside a transaction costs nothing
		f.need = readiness.Pinned
		f.causes = pins
	case h.Obstacle != readonly.None:
		f.need = readiness.Busy
		f.causes = []readiness.Cause{{Reason: readiness.ReasonIdleTransaction, Object: h.Obstacle.String(), Statement: h.Cause, Episode: h.Episode}}
	case h.Reason != idlepolicy.NotKept:
		f.need = readiness.Busy
	case h.Unsure:
		f.need = readiness.Unsure
	default:
		f.need = readiness.Idle
	}
}

// countPins counts the new reasons among a client's pins, and returns the pins that can last.
func (f *findings) countPins(pins []statement.Pin) (causes []readiness.Cause) {
	var reasons statement.ReasonSet
	for _, p := range pins {
		if p.Reason == statement.Transaction || p.AwaitsCode() || p.OfContext() { // these await a probe or a lookup
			continue
		}
		if !(f.countedReasons | reasons).Has(p.Reason) {
			f.config.Pins(f.app, p.Reason).Inc()
		}
		reasons |= statement.SetOf(p.Reason)
		if p.Reason != statement.BulkLoad {
			causes = append(causes, readiness.Cause{Reason: p.Reason.String(), Object: pinObjectName(p), Statement: p.Digest, Pins: true})
		}
	}
	f.countedReasons = reasons
	return causes
}

// publish tells the recorder whether the client would hold a connection now.
func (f *findings) publish(running bool) {
	need := f.need
	if running {
		need = max(need, readiness.Busy)
	}
	f.record.Set(need, f.causes)
	if !running {
		f.record.Paused(f.pause)
	}
}

// pinUntilDisconnect records a client that has no shadow as pinned until it disconnects.
func (f *findings) pinUntilDisconnect(reason string) {
	f.record.Set(readiness.Pinned, []readiness.Cause{{Reason: reason, Pins: true}})
}

// pinObjectName returns the name of a pin if that is an identifier. Other names, such as those of
// application locks and context keys, are values that the client has sent.
func pinObjectName(p statement.Pin) string {
	switch p.Reason {
	case statement.TempTable, statement.GlobalTemp, statement.SetOption, statement.IdentityInsert, statement.UnseenCode, statement.SPID:
		name, _, _ := strings.Cut(p.Name, "; ") // drop any advice that follows the name
		return name
	}
	return ""
}
