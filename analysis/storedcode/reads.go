package storedcode

import (
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

const (
	// maxReads bounds the names that are tracked for one transaction: those whose code may still
	// contain an obstacle, and the procedures that it has called.
	maxReads = 1024
	// resolveEvery is how many new names a busy transaction records before the names that are known to
	// have no obstacle are dropped.
	resolveEvery = 64
	// confirmTablesAfter is how long a name waits for a lookup before the server is asked whether it is
	// a plain table. Asking needs no other connection or login, but is slow in a large database.
	confirmTablesAfter = 250 * time.Millisecond
)

// clockStart lets each Client keep a monotonic time in 8 bytes.
var clockStart = time.Now()

// Reads is the stored code that one transaction may have run. The zero value is empty.
type Reads struct{ set *readSet }

type readSet struct {
	firstObstacle
	awaitsLookup bool  // as of the last resolve, a lookup may still find an obstacle
	refused      bool  // as of the last resolve, a pending name is hidden or its lookup was rejected
	cause        Cause // of the obstacle
	refusal      Cause // of refused
	unproven     bool  // as of the last resolve, the server must confirm more than views and functions
	cursors      readonly.Cursors
	pending      []nameRead
	calls        map[procedureVersion]assumedCall // see Reads.CallConditions

	// The lookups that the last resolve has requested.
	unreadDatabases []string // the databases whose catalogs lack a footprint
	attempt         progress
}

// Clone returns a copy that records further requests independently.
func (r *Reads) Clone() *Reads {
	if r.set == nil {
		return new(Reads)
	}
	s := *r.set
	s.pending = slices.Clone(s.pending)
	s.calls = maps.Clone(s.calls)
	s.unreadDatabases = slices.Clone(s.unreadDatabases)
	return &Reads{&s}
}

// firstObstacle keeps the first obstacle that is noted. If full is set, analysis continues after an
// obstacle that an inspection could refute, because a final one or a hazard may follow.
type firstObstacle struct {
	obstacle    readonly.Obstacle
	hazards     readonly.Hazards
	full        bool
	beyondLocks bool // see readonly.Footprint.BeyondLocks; complete only with full
}

func (s *firstObstacle) note(o readonly.Obstacle) {
	if !s.settled() {
		s.obstacle = s.obstacle.Or(o)
		s.hazards |= o.Hazards()
		s.beyondLocks = s.beyondLocks || o.BeyondLocks()
	}
}

func (s *firstObstacle) settled() bool {
	return s.obstacle != readonly.None && (!s.full || s.obstacle.Final())
}

// nameRead is one name that a transaction has used, once or often.
type nameRead struct {
	readonly.Object
	view         *View     // nil if the client has no access to stored code
	firstUse     time.Time // before its first request was sent
	lastUse      moment    // the time when its last request began, and the last event when it ended
	ended        time.Time // when its last request ended
	statement    string    // the digest of its first request; see Cause
	missingError string    // the text of error 208 (invalid object name), if the request failed with it
	refutedAt    time.Time // when its Confirmation failed, so that older footprints are outdated; may be zero
	// wasPlain means that an earlier walk has found no obstacle. If a view has changed since, only its new version
	// is tested. Otherwise every deployment would pin the transactions that have just read the view.
	wasPlain     bool
	spidSilenced bool // see Client.SilenceSPID
}

// newNameRead returns a read by the current request, without its name.
func (k *Client) newNameRead(event uint64) nameRead {
	begun := clockStart.Add(k.analyzedAt)
	return nameRead{view: k.view, firstUse: begun, lastUse: moment{event, begun}, spidSilenced: k.spidSilenced}
}

// SilenceSPID sets whether the pin for @@SPID is silenced for the client's next requests. If so, @@SPID in stored code
// is no obstacle.
func (k *Client) SilenceSPID(silenced bool) { k.spidSilenced = silenced }

// walkRequest follows the names of a request that has not run yet through the cached footprints. It
// reports whether any footprint is missing, and returns the lookup that it has requested, if any.
func (p nameRead) walkRequest(f *readonly.Footprint, mode requestMode) (incomplete bool, pending progress) {
	if f.Obstacle != readonly.None {
		return false, pending
	}
	for p.Object = range f.Objects() {
		if w := p.walk(mode, false); w.incomplete() {
			incomplete = true
			pending = pending.or(w.pending)
		}
	}
	return incomplete, pending
}

// RecordReads adds a request that has run, with its first error or nil. It must precede the next Begin.
func (k *Client) RecordReads(r *Reads, v *statement.Verdict, failure *tds.ServerError) {
	if r.set == nil {
		r.set = &readSet{firstObstacle: firstObstacle{full: true}}
	}
	s := r.set
	s.full = s.full && v.FullFootprint()
	request := Cause{Statement: v.Digest}
	if o := v.Obstacle(); o != readonly.CodeNotYetRead {
		s.noteFrom(o, request)
	}
	footprint, withCode := v.Footprint()
	s.hazards |= footprint.Hazards
	s.cursors.Add(footprint.Cursors)
	if c := s.cursors; c.Fetched && (c.Opened == 0 || c.Closed > c.Opened) { // an earlier transaction's cursor may lock rows
		s.noteFrom(readonly.LockHint, request)
	}
	var next nameRead
	if withCode && k.view != nil {
		next = k.newNameRead(k.view.lib.events.Load())
	}
	next.statement, next.ended = v.Digest, time.Now()
	if failure != nil && failure.Number == errorInvalidObject {
		next.missingError = failure.Text
	}
	for o := range footprint.Objects() {
		next.Object = o
		s.add(next)
	}
	if v.Changes().Has(statement.Database) && slices.ContainsFunc(s.pending, func(p nameRead) bool { return p.view == nil }) {
		s.noteFrom(readonly.UnreadableCode, request) // tableConditions see only the current database
	}
}

func (s *readSet) add(next nameRead) {
	i := slices.IndexFunc(s.pending, func(p nameRead) bool {
		return p.view == next.view && p.Object == next.Object && p.missingError == next.missingError && p.spidSilenced == next.spidSilenced
	})
	switch {
	case s.settled():
	case i >= 0:
		s.pending[i].lastUse, s.pending[i].ended = next.lastUse, next.ended
	case len(s.pending) == maxReads, next.view == nil && (next.Access == readonly.Calls || next.Database != ""):
		s.noteFrom(readonly.UnreadableCode, Cause{next.statement, next.Name})
	default:
		s.pending = append(s.pending, next)
		if len(s.pending)%resolveEvery == 0 {
			s.resolve()
		}
	}
}

// CheckReads returns the obstacle in the stored code that a transaction has run. It does not block.
// After CodeNotYetRead, a lookup has been requested, and the caller should ask again.
//
// If confirm is not empty, it is a Confirmation, and the result None is valid only if that succeeds in
// the client's session.
func (k *Client) CheckReads(r *Reads) (o readonly.Obstacle, confirm string) {
	s := r.set
	if s == nil {
		return readonly.None, ""
	}
	conditions := s.resolve()
	switch {
	case s.obstacle != readonly.None:
		return s.obstacle, ""
	case s.refused:
		return readonly.UnreadableCode, ""
	case s.awaitsLookup:
		return readonly.CodeNotYetRead, ""
	}
	return readonly.None, Confirmation(conditions...)
}

// NeedsProof reports whether the Confirmation from the last CheckReads covers procedures, or names that were not looked up.
// If not, it only shortens the time in which a new lock hint is missed, so a transaction survives the loss of its backend.
func (r *Reads) NeedsProof() bool { return r.set != nil && r.set.unproven }

// Full reports whether every request was recorded with statement.Judge.FullFootprint.
func (r *Reads) Full() bool { return r.set != nil && r.set.full }

// Complete reports whether the last CheckReads needed no further lookup.
func (r *Reads) Complete() bool { return r.set != nil && !r.set.awaitsLookup }

// AwaitsAccess reports whether the last obstacle from CheckReads is unreadable code that may become
// readable, as after a GRANT.
func (r *Reads) AwaitsAccess() bool {
	return r.set != nil && r.set.refused && r.set.obstacle == readonly.None
}

// AwaitsLookup reports whether the last CheckReads has requested a lookup.
func (r *Reads) AwaitsLookup() bool { return r.set != nil && r.set.attempt.done != nil }

// Refuted records that the server has found the Confirmation from CheckReads false. The footprints may be
// outdated, so the names are looked up once more. After a second failure, the obstacle is permanent.
func (r *Reads) Refuted() {
	s := r.set
	if s.wasRefuted() {
		s.note(readonly.CodeUnconfirmed)
		return
	}
	now := time.Now()
	for i := range s.pending {
		s.pending[i].refutedAt = now
	}
}

func (s *readSet) wasRefuted() bool {
	return slices.ContainsFunc(s.pending, func(p nameRead) bool { return !p.refutedAt.IsZero() })
}

// resolve follows the pending names through the footprints, and requests the missing lookups. It drops the names
// whose code has no obstacle and that need no confirmation, and returns the conditions for the server to confirm.
func (s *readSet) resolve() (conditions []Query) {
	s.awaitsLookup = false
	s.refused, s.unproven = false, false
	s.unreadDatabases = nil
	s.attempt = progress{}
	refuted := s.wasRefuted()
	kept := s.pending[:0]
	for _, p := range s.pending {
		more, done := s.resolveName(&p, refuted)
		conditions = append(conditions, more...)
		if !done {
			kept = append(kept, p)
		}
	}
	clear(s.pending[len(kept):])
	s.pending = kept
	return conditions
}

// resolveName records what is known of the code behind one name, and returns the conditions for the server to
// confirm. done means that later checks can omit the name. refuted means that an earlier confirmation has failed.
func (s *readSet) resolveName(p *nameRead, refuted bool) (conditions []Query, done bool) {
	if s.settled() {
		return nil, true
	}
	if p.view == nil { // no code can be looked up, so the name must be a plain table
		s.unproven = true
		return tableConditions("", p.Name), false
	}
	w := p.walk(requestAll, s.full)
	cause := Cause{p.statement, w.module}
	switch {
	case w.refused && !w.obstacle.Final(): // the code may become readable
		s.refused = true
		s.refusal = cause
		s.awaitsLookup = s.awaitsLookup || w.incomplete()
	case !w.incomplete():
		conditions, p.wasPlain = s.recordCode(&w, cause), w.obstacle == readonly.None
		return conditions, len(conditions) == 0 || s.obstacle != readonly.None
	case !w.inSourceList && !refuted && s.obstacle == readonly.None && p.mayConfirmAsTable(): // the lookup is overdue
		conditions, s.unproven = tableConditions(p.view.place.Database, p.Name), true
	default:
		s.awaitsLookup = true
	}
	s.unreadDatabases = append(s.unreadDatabases, w.unreadDatabases...)
	s.attempt = s.attempt.or(w.pending)
	return conditions, false
}

// recordCode records the findings of a walk that has seen all code. For each module that was used, it returns
// the condition that the module is unchanged.
func (s *readSet) recordCode(w *readWalk, cause Cause) (conditions []Query) {
	s.noteFrom(w.obstacle, cause)
	s.hazards |= w.hazards
	for _, called := range w.procedures {
		condition := callCondition(called.name, called.code)
		conditions = append(conditions, condition)
		s.addCall(called, condition, w.read)
		s.unproven = true
	}
	for _, read := range w.sources {
		conditions = append(conditions, sourceCondition(read.name, read.code))
	}
	return conditions
}

// wasMissing reports whether the server has reported that an object did not exist, so that no earlier version
// can have run. In every language, the error message has the name as the request spells it.
func (p nameRead) wasMissing(name string) bool {
	return strings.Contains(p.missingError, "'"+name+"'") || strings.Contains(p.missingError, "."+name+"'")
}

// mayConfirmAsTable reports whether to stop waiting for a lookup, and ask the server whether the name
// is a plain table. It is false in observe mode, where the client cannot query the server.
func (p nameRead) mayConfirmAsTable() bool {
	return p.Access != readonly.Calls && p.Database == "" && p.view.place.User != "" && time.Since(p.firstUse) >= confirmTablesAfter
}
