package storedcode

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Call records stored code that a client ran while its effect on the session was unknown.
type Call struct {
	Ref statement.Reference
	// Hidden is set if Sluice has analyzed the code but could not read all of it, as with an encrypted
	// procedure. It is the summary to use until the rest becomes readable. Hidden is nil if no attempt
	// to read the code has produced a result yet.
	Hidden *statement.Module

	view  *View
	event uint64 // number of the last code change event before the call
	fires bool   // the call is a write to a table that had triggers
}

// Repeats reports whether two calls have run the same code.
func (c Call) Repeats(o Call) bool {
	if c.Ref != o.Ref || c.view != o.view || c.fires != o.fires {
		return false
	}
	return c.Hidden == o.Hidden || c.Hidden != nil && o.Hidden != nil && c.Hidden.Same(o.Hidden)
}

func (c Call) request(how priority) progress {
	if c.Hidden != nil { // any later change may have made the code readable
		c.event = c.view.lib.events.Load()
	}
	return c.view.request([]statement.Reference{c.Ref}, c.event, how)
}

// MaxCalls bounds the calls that are tracked for one client. A request records up to MaxCalls+1 calls
// of hidden (unreadable) code, so that the caller can tell that the limit was exceeded.
const MaxCalls = 1024

// noteHidden records that the request which is being analyzed calls code whose
// definition cannot be read.
func (k *Client) noteHidden(c Call) {
	if k.hiddenCalls == nil {
		k.hiddenCalls = new([]Call)
	}
	if len(*k.hiddenCalls) <= MaxCalls && !slices.ContainsFunc(*k.hiddenCalls, c.Repeats) {
		*k.hiddenCalls = append(*k.hiddenCalls, c)
	}
}

// Ran is called after a request with verdict v has run. It announces the request's code changes, if
// any. It returns the request's calls to code that is unreadable or has not been analyzed yet.
func (k *Client) Ran(v *statement.Verdict) (calls []Call) {
	if k.view == nil {
		return nil
	}
	k.announceChanges(v)
	if k.hiddenCalls != nil {
		calls, k.hiddenCalls = *k.hiddenCalls, nil
	}
	return append(calls, k.unreadCalls(v.Unread())...)
}

func (k *Client) unreadCalls(refs []statement.Reference) (calls []Call) {
	for _, ref := range refs {
		c := Call{Ref: ref, view: k.view, event: k.view.lib.events.Load()}
		c.fires = c.hasTriggers() || ref.Triggers && k.addsCodeTo(ref.Name)
		calls = append(calls, c)
	}
	return calls
}

// hasTriggers reports whether the call is a write to a table that had triggers at the last check.
func (c Call) hasTriggers() bool {
	if !c.Ref.Triggers || c.Ref.Queried {
		return false
	}
	n := c.view.forDatabase(c.Ref.Database).current.Load().names.Load()
	return n != nil && n.current.Has(utf16Of(c.Ref.Name))
}

// Summary returns the current summary of a call's code, or nil. hidden means that some of the code
// is unreadable, so a later summary may be more complete.
func (k *Client) Summary(c Call) (m *statement.Module, hidden bool) {
	if c.Ref.Database == "" && c.view.gone() && c.view.current.Load().usableAt(c.event) { // the database was open when the code ran, so the code is not just missing
		return statement.Unreadable(c.Ref.Name + " ran before its database became unavailable"), true
	}
	return c.view.summary(c.Ref.Triggers, objectName(c.Ref), c.event)
}

// Defined announces a code change in the call's database, after the called code
// was found to run DDL.
func (k *Client) Defined(c Call) {
	c.view.lib.ChangedByClient(Change{Database: c.view.forDatabase(c.Ref.Database).place.Database})
}

func objectName(ref statement.Reference) statement.ObjectName {
	return statement.ObjectName{Database: utf16Of(ref.Database), Schema: utf16Of(ref.Schema), Name: utf16Of(ref.Name), Queried: ref.Queried}
}

func referenceTo(triggers bool, n statement.ObjectName) statement.Reference {
	return statement.Reference{Triggers: triggers, Queried: n.Queried, Database: tds.DecodeUTF16(n.Database), Schema: tds.DecodeUTF16(n.Schema), Name: tds.DecodeUTF16(n.Name)}
}
