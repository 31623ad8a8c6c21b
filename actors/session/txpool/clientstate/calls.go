package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// Code is the client's view of the cache of stored code. storedcode.Client implements it.
type Code interface {
	Ran(*statement.Verdict) []storedcode.Call
	Summary(storedcode.Call) (m *statement.Module, hidden bool)
	Defined(storedcode.Call)
	UncommittedCode() bool
	RolledBack()
	TransactionEnded(open bool)
	Concluded(open bool)
	Names() *statement.Names
	RecordReads(r *storedcode.Reads, v *statement.Verdict, failure *tds.ServerError)
	ReadsPlainly(*statement.Verdict) bool
	CheckReads(*storedcode.Reads) (o readonly.Obstacle, condition string)
}

// calls lists the stored code that has run in the client's session, and whose effect is not known.
// Each call stays in the list, and keeps its unread-code pin, until the code is read and analyzed.
type calls struct {
	code Code
	rare *rareState // nil for most clients
}

// rareState is what few clients have. One pointer serves for all of it, because another would enlarge every client.
type rareState struct {
	calls  []call
	tables *Tables
}

func (c *calls) ownRare() *rareState {
	if c.rare == nil {
		c.rare = new(rareState)
	}
	return c.rare
}

func (c *calls) trimRare() {
	if len(c.rare.calls) == 0 && c.rare.tables == nil {
		c.rare = nil
	}
}

func (c *calls) list() []call {
	if c.rare == nil {
		return nil
	}
	return c.rare.calls
}

func (c *calls) add(o call) { c.ownRare().calls = append(c.list(), o) }

func (c *calls) forget() {
	if c.rare != nil {
		c.rare.calls = nil
		c.trimRare()
	}
}

type call struct {
	storedcode.Call
	failed bool // the code may have been interrupted by an error, or may not exist
	// codeChanged means that the client has changed stored code before or after this call. That DDL
	// may have dropped the called code.
	codeChanged      bool
	changeRolledBack bool // the client's DDL was rolled back, so the called code can no longer be read
	databaseDropped  bool // the client has dropped a database since, which may have contained the code
	replaced         storedcode.Replacements
}

// maxCalls bounds the calls that are tracked for one client.
const maxCalls = storedcode.MaxCalls

// changedCodePin names the pin for code that cannot be analyzed because the client itself has changed code.
const changedCodePin = "a procedure that the transaction may have created"

// recordRequest adds a request's calls of unanalyzed code to the list. It returns false if they do
// not all fit within maxCalls. If the client has changed stored code or dropped a database, it
// notes that on every listed call.
func (c *calls) recordRequest(v *statement.Verdict, failed bool) (complete bool) {
	complete, failed = true, failed || v.HidesErrors()
	for _, made := range c.code.Ran(v) {
		switch i := slices.IndexFunc(c.list(), func(o call) bool { return o.Repeats(made) }); {
		case i >= 0:
			c.list()[i].Call, c.list()[i].failed = made, c.list()[i].failed || failed
		case len(c.list()) == maxCalls:
			complete = false
		default:
			c.add(call{Call: made, failed: failed})
		}
	}
	for i := range c.list() {
		o := &c.list()[i]
		if o.Hidden == nil {
			o.replaced.Add(v)
		}
		o.codeChanged, o.databaseDropped = o.codeChanged || v.Defines() || c.code.UncommittedCode(), o.databaseDropped || v.DropsDatabase()
	}
	return complete
}

// transactionEnded records the end of a transaction. open means that another has begun.
func (c *calls) transactionEnded(rolledBack, open bool) {
	if rolledBack && c.code.UncommittedCode() {
		for i := range c.list() {
			c.list()[i].changeRolledBack = c.list()[i].codeChanged
		}
	}
	if rolledBack {
		c.code.RolledBack()
	}
	c.code.TransactionEnded(open)
}

// anyUnread reports whether any called code still awaits its first lookup result.
func (c *calls) anyUnread() bool {
	return slices.ContainsFunc(c.list(), func(o call) bool { return o.Hidden == nil })
}

// lookupResult is the result of looking up a call's code.
type lookupResult struct {
	call
	summary *statement.Module // nil if there is no new result
	hidden  bool
}

func (c *calls) read(o call) lookupResult {
	m, hidden := c.code.Summary(o.Call)
	switch {
	case o.databaseDropped && (m == nil || hidden || m.CallsMissing()):
		m, hidden = statement.Unreadable(o.Ref.Name+" ran before its database was dropped"), false
	case m == nil:
	case o.codeChanged && m.CallsMissing(), o.changeRolledBack && (!o.Ref.Triggers || !m.Same(statement.Nothing())):
		m, hidden = statement.Unreadable(changedCodePin), false
	case o.Hidden == nil && !hidden && o.replaced.Affect(o.Call, m):
		m = statement.Unreadable(o.Ref.Name + " ran before the client changed it")
	// Code that has run but is missing now may reappear when its database is available again.
	case o.Hidden != nil && (m.Same(o.Hidden) || !o.failed && m.Same(statement.Missing())):
		m = nil
	}
	return lookupResult{o, m, hidden}
}

// resolve looks up each listed call, and passes each new result to the learn callback. The callback
// replaces the call's pin with any pins that the code really needs. Calls stay in the list while
// their code is unread or unreadable. resolve does nothing while the client has uncommitted changes
// to stored code.
func (c *calls) resolve(session *statement.State, learn func(lookupResult)) {
	if len(c.list()) == 0 || c.code.UncommittedCode() {
		return
	}
	readings := make([]lookupResult, len(c.list()))
	// One pin covers all calls of a name, in any database. It stays until all of them are resolved.
	waiting := map[statement.Reference]bool{}
	for i, o := range c.list() {
		readings[i] = c.read(o)
		waiting[o.Ref] = waiting[o.Ref] || o.Hidden == nil && readings[i].summary == nil
	}
	c.forget()
	readings = slices.DeleteFunc(readings, func(r lookupResult) bool {
		stays := r.summary == nil || waiting[r.Ref]
		if stays {
			c.add(r.call)
		}
		return stays
	})
	for _, r := range readings {
		samePin := func(o call) bool { return o.Hidden != nil && o.Hidden.Unseen() == r.Hidden.Unseen() }
		if r.Hidden != nil && !slices.ContainsFunc(c.list(), samePin) {
			session.Release(statement.UnseenCode, r.Hidden.Unseen())
		}
	}
	for _, r := range readings {
		if r.summary.Defines() {
			c.code.Defined(r.Call)
		}
		learn(r)
		if r.hidden {
			r.Hidden = r.summary
			c.add(r.call)
		}
	}
}

// Calls returns the code that must be read before the client's backend can be released.
func (s *State) Calls() (list []storedcode.Call) {
	for _, o := range s.calls.list() {
		list = append(list, o.Call)
	}
	return list
}

// CodeRead applies the effects of called code that has been analyzed since it ran, and reports
// whether any is still unread.
func (s *State) CodeRead(now time.Time) (unread bool) {
	s.calls.resolve(&s.session, func(r lookupResult) {
		s.recordLoginValueReads(r.Ref.Name, r.summary, now)
		s.session.Learn(r.Ref, r.summary, r.failed, now)
		s.revision = pinsRevised
		if s.server != nil && !r.Ref.Triggers && r.summary.MaySave() {
			s.server.Open.MaySave = true
		}
	})
	return s.calls.anyUnread()
}
