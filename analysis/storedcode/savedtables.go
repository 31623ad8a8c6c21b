package storedcode

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// TableCheck completes a statement.TableReach.
type TableCheck struct {
	// Unknown means that a view, function or synonym may depend on the client's #tables, or that some code is not read.
	Unknown bool
	Lookup  *Lookup // if not nil, the caller may wait for it and ask again
	// Confirm is a Confirmation that the request's procedures and triggers are those that were read, or "". Without it,
	// the reach may be outdated.
	Confirm string
}

// CheckTables follows the names that a request with verdict v uses, also through its procedures and triggers. It does
// not block.
func (k *Client) CheckTables(reach *statement.TableReach, v *statement.Verdict) TableCheck {
	names := slices.AppendSeq(slices.Collect(reach.Sources()), reach.Calls())
	if _, withCode := v.Footprint(); !withCode || k.view == nil { // any name may be a synonym
		return TableCheck{Unknown: len(names) > 0}
	}
	if k.callsPartial { // another database may hide a trigger
		return TableCheck{Unknown: true}
	}
	read := k.newNameRead(k.event)
	read.firstUse = time.Now().Add(dateResolution) // the request has not run, so no earlier version of the code has either
	var (
		pending    progress
		unread     readonly.Footprint
		conditions []Query
		unknown    bool
	)
	for _, read.Object = range names {
		mode, called := requestAll, read.Access == readonly.Calls
		if called {
			mode = requestCalls
		}
		w := read.walk(mode, true)
		if !called && statement.MayFireTriggers(v) {
			for _, name := range w.seen { // with the tables behind views and synonyms
				conditions = append(conditions, triggersCondition(name.Object))
			}
		}
		switch {
		case !called && (w.beyondLocks || w.tempTables):
			return TableCheck{Unknown: true}
		case w.unknown:
			unread.Add(read.Access, utf16Of(read.Database), utf16Of(read.Schema), utf16Of(read.Name))
			unknown, pending = true, pending.or(w.pending)
		case called && len(w.procedures) == 0: // it may have been created since
			return TableCheck{Unknown: true}
		default:
			for _, p := range w.procedures {
				conditions = append(conditions, callCondition(p.name, p.code))
			}
		}
	}
	if pending.done == nil {
		return TableCheck{Unknown: unknown, Confirm: Confirmation(conditions...)}
	}
	return TableCheck{Unknown: true, Lookup: &Lookup{view: k.view, event: k.event, pending: pending, footprint: unread, read: read, mode: requestAll}}
}

// AwaitCheck is like Precede, for a check that begins after the given time. It covers the client's database, and the others
// in the footprint of v. current means that each has had such a check. If neither result is true, a check has failed.
func AwaitCheck(k *Client, v *statement.Verdict, after time.Time, wake func()) (current, checking bool) {
	if k.view == nil {
		return true, false
	}
	footprint, _ := v.Footprint()
	views := []*View{k.view}
	for o := range footprint.Objects() {
		if other := k.view.forDatabase(o.Database); !slices.Contains(views, other) {
			views = append(views, other)
		}
	}
	next := holder{view: k.view, wake: wake}
	unlock := k.view.lib.lock()
	for _, view := range views {
		if c := view.use(nil); c.needsCheckAfter(after) {
			next.attemptDone = c.lib.submit(&c.read, blocking).or(progress{done: next.attemptDone}).done
			next.databases = append(next.databases, view.place.Database)
		}
	}
	unlock()
	if h := k.holder; h != nil {
		next.stages = h.stages + 1
	}
	if next.stages > maxStages { // attempts that end without a check must not cause a busy loop, so the caller polls
		next.wake = func() {}
	}
	return len(next.databases) == 0, k.follow(next)
}
