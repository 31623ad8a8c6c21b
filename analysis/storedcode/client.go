package storedcode

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// MaxWait is the longest time that requests wait for a shared lookup, counted
// from the start of the lookup.
const MaxWait = 2 * time.Second

// maxStages bounds the tasks that one Lookup waits for in turn: a check, a switch to a private catalog,
// the default schema, the definitions, a search, and some repetitions after changes.
const maxStages = 16

// Client gives one client's requests access to stored code, and implements statement.Code. It
// belongs to one goroutine at a time. The zero value is ready for Begin.
type Client struct {
	view       *View
	event      uint64        // the last change event before the current request
	version    uint64        // the catalog's version when the current request was analyzed
	analyzedAt time.Duration // when the current request was last analyzed, since clockStart
	counted    bool          // the client is included in view.clients
	// callsUnsearched means that the current request names code in another database whose search has not finished.
	callsUnsearched bool
	callsPartial    bool // the current request names an object in another database whose code is partly hidden
	spidSilenced    bool
	LogonChecked    bool        // the logon triggers need not see the client's host name any more
	pending         *pendingDDL // nil unless the client has pending DDL
	holder          *holder     // nil unless the client keeps its connection until code is read
	hiddenCalls     *[]Call     // the current request's calls to unreadable code; usually nil
}

// Begin prepares the analysis of a request. It selects the View for the given Place, and notes the
// latest change event and the catalog's version.
//
// If login is not nil, the client is included in the View's count of clients until it moves to
// another Place or is closed. In observe mode, login is nil and at.User is empty.
func (k *Client) Begin(l *Library, at Place, login Login) {
	if k.view == nil || k.view.lib != l || k.view.place != at {
		k.leave()
		unlock := l.lock()
		k.view = l.view(at)
		k.view.use(login)
		unlock()
	} else if !k.view.current.Load().used.Load() {
		unlock := l.lock()
		k.view.use(login)
		unlock()
	}
	if login != nil && !k.counted {
		k.counted = true
		k.view.clients.Add(1)
	}
	k.hiddenCalls = nil
	k.callsUnsearched, k.callsPartial = false, false
	k.analyzedAt = time.Since(clockStart)
	k.event, k.version = l.events.Load(), k.view.current.Load().version.Load()
}

func (k *Client) leave() {
	if k.counted {
		k.counted = false
		k.view.clients.Add(-1)
	}
}

// Close is called when the client has gone.
func (k *Client) Close() {
	k.Reset(true)
	k.leave()
}

// Reset is called when the client's session state is discarded, perhaps with its transaction.
func (k *Client) Reset(endsTransaction bool) {
	k.Unfollow()
	if endsTransaction {
		k.abandonChanges()
	}
}

// Procedure implements statement.Code.
func (k *Client) Procedure(n statement.ObjectName) *statement.Module { return k.get(false, n) }

// Triggers implements statement.Code.
func (k *Client) Triggers(n statement.ObjectName) *statement.Module { return k.get(true, n) }

func (k *Client) get(triggers bool, n statement.ObjectName) *statement.Module {
	if len(n.Database) == 0 && k.view.gone() {
		return nil // treat it as unread: if this request runs, the database is available again
	}
	unsearched := false
	if len(n.Database) > 0 {
		other := k.view.forDatabase(tds.DecodeUTF16(n.Database)).current.Load()
		// Load this first: a search drops the outdated summaries before it counts as done.
		if unsearched = !other.searchedAt(k.event); unsearched {
			other.resumeDefinitionSearch()
		}
		k.callsPartial = k.callsPartial || other.names.Load().isPartial()
	}
	m, hidden := k.view.summary(triggers, n, k.event)
	k.callsUnsearched = k.callsUnsearched || unsearched && m != nil
	if k.UncommittedCode() && (!triggers || m != noEffectSummary) {
		return nil
	}
	if hidden {
		k.noteHidden(Call{Ref: referenceTo(triggers, n), Hidden: m, view: k.view, event: k.event})
	}
	return m
}

// Names implements statement.Code. It returns nil before the first Begin.
func (k *Client) Names() *statement.Names {
	if k.view == nil {
		return nil
	}
	return k.view.names(k.event)
}

// Event returns the number of the last code change event that the request must see.
func (k *Client) Event() uint64 { return k.event }

// Rewind replaces the change event number that Begin recorded with an earlier one, so that the
// request need not see later changes.
func (k *Client) Rewind(event uint64) { k.event = event }

// Known returns the summary of code that has been read, else nil.
func (k *Client) Known(ref statement.Reference) *statement.Module { return k.view.known(ref, k.event) }

// Stale reports whether the request must be analyzed again, after another Begin.
func (k *Client) Stale() bool {
	v := k.view
	return v != nil && (v.lib.events.Load() != k.event || v.current.Load().version.Load() != k.version)
}

// Request starts reading the code that a request with verdict v needs. It returns nil if there is
// nothing to wait for.
//
// Set transacts if the request runs in a transaction or may begin one. The catalog is then brought
// up to date even if this request calls no code, because the transaction's later requests cannot
// wait.
func (k *Client) Request(v *statement.Verdict, transacts bool) *Lookup {
	refs := v.Unread()
	if !k.dependsOnCode(v, transacts) {
		return nil
	}
	k.view.current.Load().resumeDefinitionSearch()
	footprint, _ := v.Footprint()
	l := Lookup{view: k.view, refs: refs, event: k.event}
	usesFootprints := transacts || k.view.current.Load().names.Load().isPartial()
	if usesFootprints && (len(refs) == 0 || !k.view.current.Load().expired.holds()) { // otherwise the check may make the code known, and the request is analyzed again
		l.mode = k.footprintsToAwait(footprint)
	}
	if l.mode != requestNothing {
		l.read = k.newNameRead(k.event)
		l.footprint = *footprint
	}
	if c := k.view.current.Load(); len(refs) == 0 && c.validAt(k.event) && !c.mayAwaitSearch() {
		l.pending = l.requestFootprints()
	} else {
		l.advance()
	}
	if l.pending.done == nil {
		return nil
	}
	return new(l)
}

// footprintsToAwait returns which footprints a request in a transaction waits for. If a procedure's footprint
// is read before the call, the server can later confirm which version ran, without relying on its clock.
// Other footprints can be read later, unless the request takes the only connection that could read them.
func (k *Client) footprintsToAwait(f *readonly.Footprint) requestMode {
	if k.needsBucketLogin() {
		if size, _ := k.view.lib.pool(); size == 1 {
			return requestAll
		}
	}
	if k.Names().Foreseen().ForTransaction != 0 { // see ReadsPlainly
		return requestAll
	}
	if f.Has(readonly.Calls) {
		return requestCalls
	}
	return requestNothing
}

// ReadsPlainly reports whether a request that has not run yet is known to leave no write or lock in its transaction.
// It does not block, but requests the footprints that it lacks.
func (k *Client) ReadsPlainly(v *statement.Verdict) bool {
	footprint, withCode := v.Footprint()
	if o := v.Obstacle(); !o.Temporary() || !withCode || k.view == nil {
		return o == readonly.None
	}
	read := k.newNameRead(k.event)
	for read.Object = range footprint.Objects() {
		if w := read.walk(requestAll, false); w.unknown || w.obstacle != readonly.None {
			return false
		}
	}
	return true
}

// mayReachHiddenCode reports whether a request may run code that the login cannot list.
func (k *Client) mayReachHiddenCode(v *statement.Verdict) bool {
	return v.Effects&(statement.Writes|statement.Unseen|statement.Private) != 0 || v.NamesObjects() && !k.ReadsPlainly(v)
}

// dependsOnCode reports whether a request's analysis depends on stored code.
func (k *Client) dependsOnCode(v *statement.Verdict, transacts bool) bool {
	mayRun := transacts || v.NamesObjects() || v.Effects&(statement.Writes|statement.Unseen) != 0
	return k.view != nil && (len(v.Unread()) > 0 || mayRun && len(v.ChangedDatabases()) == 0)
}

// Doubt describes what a request's verdict may have missed about stored code. A verdict can be
// incomplete because reading or searching the code has not finished, or because the login lacks
// permission.
type Doubt struct {
	Unread     bool // the request runs stored code that has not been analyzed yet
	Unsearched bool // it is unknown which login values the databases' code uses
	Hidden     bool // the request may run code that no login can list, such as a trigger
	// Used lists further login values, such as the host name, that the called code may read. If that
	// code has not been analyzed yet, Used has every value that any code in its database reads.
	Used statement.LoginValues
	// Columns lists further values that the called code may read from a system view.
	Columns statement.LoginValues
	// Presumed lists further values that the request should get if it can move, but for which it is not refused.
	Presumed statement.LoginValues
	// Sessions lists further ways in which the called code reads the rows of other sessions.
	Sessions statement.OtherSessions
}

// Doubt returns the information that verdict v may lack. The arguments are as for Request.
func (k *Client) Doubt(v *statement.Verdict, transacts bool) (d Doubt) {
	if !k.dependsOnCode(v, transacts) {
		return d
	}
	if c := k.view.current.Load(); !k.mayHaveChanged("") { // no lookup can see the client's uncommitted DDL
		n := c.names.Load()
		d.Unsearched = !c.searchedAt(k.event) || k.callsUnsearched
		d.Hidden = n.isPartial() && k.mayReachHiddenCode(v) || k.callsPartial
		if n != nil && transacts {
			d.Presumed = n.current.LoginValues() & statement.LoginDatabase
		}
	}
	for _, ref := range v.Unread() {
		if k.mayHaveChanged(ref.Database) {
			continue
		}
		if m := k.Known(ref); m != nil { // the verdict predates this summary, or could not rely on it
			d.Used |= m.LoginValues()
			d.Columns |= m.SessionColumns()
			d.Sessions |= m.OtherSessions()
			continue
		}
		in := k.view.forDatabase(ref.Database)
		d.Unread, d.Unsearched = true, d.Unsearched || !in.current.Load().searchedAt(k.event)
		d.Used |= in.names(k.event).LoginValues()
	}
	return d
}

// Lookup is the background work that one request waits for. Other requests may share that work.
type Lookup struct {
	view    *View
	refs    []statement.Reference // the procedures and tables whose code the request needs
	event   uint64                // number of the last code change that the result must reflect
	pending progress              // the stage in progress

	// The request's names, if it also waits for footprints.
	footprint readonly.Footprint
	read      nameRead
	mode      requestMode
}

func (l *Lookup) requestFootprints() progress {
	_, pending := l.read.walkRequest(&l.footprint, l.mode)
	return pending
}

// advance starts the lookup's next stage. It returns false if no work remains.
func (l *Lookup) advance() bool {
	l.pending = l.view.request(l.refs, l.event, requested).or(l.view.searchProgress())
	for _, ref := range l.refs {
		if l.pending.done == nil && ref.Database != "" {
			l.pending = l.view.forDatabase(ref.Database).searchProgress()
		}
	}
	if l.pending.done == nil { // last, because the lookups for summaries also yield most footprints
		l.pending = l.requestFootprints()
	}
	return l.pending.done != nil
}

// Done returns a channel that is closed at the end of the current stage. l may be nil.
func (l *Lookup) Done() <-chan struct{} {
	if l == nil {
		return nil
	}
	return l.pending.done
}

// Wait blocks until the lookup succeeds or fails. It gives up at the deadline, or when the current
// stage has taken MaxWait. In all of these cases it returns true. If stop is signaled, it returns
// false at once. Giving up does not cancel the background work.
func (l *Lookup) Wait(deadline time.Time, stop <-chan struct{}) bool {
	for stage := 0; stage == 0 || stage < maxStages && l.advance(); stage++ {
		left := min(time.Until(deadline), time.Until(l.pending.since.Add(MaxWait)))
		if left <= 0 {
			break
		}
		select {
		case <-l.pending.done:
		case <-time.After(left):
		case <-stop:
			return false
		}
	}
	return true
}
