package txpool

import (
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// shadowCode is a Shadow's view of stored code. Observe mode reads code only with the bucket's own login,
// on a spare connection. Transaction pooling could also use the client's login and backend. So code that
// stays unread here is assumed to have no effect, and the Observer is told.
type shadowCode struct {
	*storedcode.Client
	shadow                *Shadow
	hasLogin              bool
	assumesUnreadHarmless bool // Summary and CheckReads assume that unread code has no effect
	calledUnread          bool // the client has called an unread procedure since its last reset
	assumedReadOnly       bool // its transaction has read objects that could not be looked up
}

// begin returns the code with which to analyze a request in the given database.
func (k *shadowCode) begin(library *storedcode.Library, database string) statement.Code {
	k.hasLogin = library.HasLogin()
	if !k.hasLogin {
		return assumedCode{k}
	}
	k.Begin(library, storedcode.Place{Database: database}, nil)
	return k
}

func (k *shadowCode) mayRead() bool { return k.hasLogin && k.shadow.observer.MayRead() }

// prefetch requests the list of triggers, views and functions of the login's database.
func (k *shadowCode) prefetch() {
	c := k.shadow.client
	c.analyzer(c.state.Settings())
	if k.mayRead() {
		k.Request(new(statement.Verdict), true)
	}
}

func (k *shadowCode) lookUp(r *request) *storedcode.Lookup {
	if !k.mayRead() {
		return nil
	}
	return r.lookUp()
}

// follow reads the code that has run before it was analyzed. It gives up after one attempt.
func (k *shadowCode) follow() {
	c := k.shadow.client
	if c.state.CodeRead(c.conn.Now()) && k.mayRead() && k.Follow(c.state.Calls(), k.shadow.observer.Wake) {
		return
	}
	k.Unfollow()
	k.assumesUnreadHarmless = true
	c.state.CodeRead(c.conn.Now())
	k.assumesUnreadHarmless = false
}

// Procedure implements statement.Code.
func (k *shadowCode) Procedure(n statement.ObjectName) *statement.Module {
	k.shadow.observer.Called()
	return k.Client.Procedure(n)
}

// Summary implements clientstate.Code.
func (k *shadowCode) Summary(call storedcode.Call) (m *statement.Module, hidden bool) {
	m, hidden = k.Client.Summary(call)
	switch s := k.shadow; {
	case call.Hidden != nil:
	case m != nil:
		v := statement.Judge{}.Run(call.Ref, m, s.server.session.Settings)
		open := s.server.inTransaction()
		s.server.session.Assume(&v, statement.Outcome{WasOpen: open, IsOpen: open})
		s.observer.Ran(&v)
	case k.assumesUnreadHarmless:
		return k.assumeNoEffect(call.Ref), false
	}
	return m, hidden
}

// CheckReads implements clientstate.Code.
func (k *shadowCode) CheckReads(r *storedcode.Reads) (o readonly.Obstacle, confirm string) {
	if !k.hasLogin || k.mayRead() { // with a login, the check may start a lookup, which needs a spare connection
		o, confirm = k.Client.CheckReads(r)
		lacksLogin := o == readonly.UnreadableCode && !k.hasLogin && k.calledUnread
		unread := o == readonly.CodeNotYetRead && k.assumesUnreadHarmless || lacksLogin
		if !unread {
			return o, confirm
		}
	}
	k.assumedReadOnly = true
	return readonly.None, ""
}

// ReadsPlainly implements clientstate.Code.
func (k *shadowCode) ReadsPlainly(v *statement.Verdict) bool {
	if !k.mayRead() { // the check may start a lookup
		return v.Obstacle() == readonly.None
	}
	return k.Client.ReadsPlainly(v)
}

// assumeNoEffect returns the summary of code that observe mode cannot read. A table need not have triggers, so only
// procedures are reported.
func (k *shadowCode) assumeNoEffect(ref statement.Reference) *statement.Module {
	if !ref.Triggers && !k.shadow.client.settings.Silenced.Has(statement.UnseenCode) {
		k.calledUnread = true
		k.shadow.observer.Unread(ref)
	}
	return statement.Nothing()
}

// assumedCode is the statement.Code of a bucket without a login.
type assumedCode struct{ of *shadowCode }

var noNames = statement.NewNames(nil, nil)

// Procedure implements statement.Code.
func (a assumedCode) Procedure(n statement.ObjectName) *statement.Module {
	a.of.shadow.observer.Called()
	return a.of.assumeNoEffect(statement.Reference{Database: tds.DecodeUTF16(n.Database), Schema: tds.DecodeUTF16(n.Schema), Name: tds.DecodeUTF16(n.Name)})
}

// Triggers implements statement.Code.
func (assumedCode) Triggers(statement.ObjectName) *statement.Module { return statement.Nothing() }

// Names implements statement.Code.
func (assumedCode) Names() *statement.Names { return noNames }
