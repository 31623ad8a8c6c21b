package sessionpool

import (
	"cmp"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readiness"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
	"sluice.internal/sluice.git/tds"
)

// An observer never queries on its client's connection, and never delays a request. So procedures
// and triggers are read only with the bucket's own login, after their first call. If a procedure
// stays unread, the observer cannot tell whether it would pin. In transaction pooling, that would
// depend on the permissions of the client's login.

// observedCode is the statement.Code of an observer.
type observedCode struct {
	storedcode.Client

	home          string
	canRead       bool // the code of the current database can be read
	called        bool // the client has called a procedure
	counted       bool // Observing.Calls has counted this client
	hasUnreadCall bool // a procedure called since the last reset could not be read
}

// Procedure implements statement.Code.
func (k *observedCode) Procedure(n statement.ObjectName) *statement.Module {
	k.called = true
	return k.Client.Procedure(n)
}

// judge returns the analyzer for the client's next request.
func (w *observer) judge(v tds.Version) statement.Judge {
	j := w.config.Judge
	if j.Version = v; w.selectDatabase() {
		j.Code = &w.code
	}
	return j
}

// selectDatabase points w.code at the client's current database. It returns false if that database
// is unknown, or if the bucket has no login for reading stored code.
func (w *observer) selectDatabase() bool {
	k, library := &w.code, w.config.library()
	settings := w.state.Settings()
	database := cmp.Or(settings.Database(), k.home)
	if k.canRead = library != nil && library.HasLogin() && database != ""; k.canRead {
		k.Begin(library, storedcode.Place{Database: database}, nil)
	}
	return k.canRead
}

// prefetch requests the list of triggers, views and functions of the current database.
func (w *observer) prefetch() {
	if w.selectDatabase() && w.config.MayRead() {
		w.code.Request(new(statement.Verdict), true)
	}
}

// noteCode records the stored code that a finished request has run or changed.
func (w *observer) noteCode(v *statement.Verdict) {
	k := &w.code
	for _, ref := range v.Unread() {
		if k.called = k.called || !ref.Triggers; !k.canRead {
			w.noteUnreadable(ref)
		}
	}
	if k.called && !k.counted {
		k.counted = true
		w.config.Calls(w.app).Inc()
	}
	if k.canRead && w.config.MayRead() {
		k.Request(v, false)
	}
}

// readCode updates the client's state with the definitions that have been read. If some called code
// is still unread and the bucket can spare a connection, it starts a lookup. Without a spare
// connection, or after one unsuccessful lookup, it records the code as unreadable.
func (w *observer) readCode() {
	unread := w.state.CodeRead(time.Now())
	if len(unread) > 0 && w.config.MayRead() && (w.code.Follow(unread, func() { w.timer.Reset(0) }) || w.code.UncommittedCode()) {
		return
	}
	w.code.Unfollow()
	for _, call := range w.state.CodeRead(time.Now()) {
		w.noteUnreadable(call.Ref)
		w.state.ForgetCalls()
	}
}

// noteUnreadable records stored code that could not be read. Triggers that cannot be read never pin.
func (w *observer) noteUnreadable(ref statement.Reference) {
	if ref.Triggers {
		return
	}
	w.code.hasUnreadCall = true
	name := strings.TrimLeft(ref.Database+"."+ref.Schema+"."+ref.Name, ".")
	w.record.Note(readiness.Cause{Reason: readiness.ReasonUnread, Object: name})
}
