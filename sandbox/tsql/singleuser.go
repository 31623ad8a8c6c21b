package tsql

import (
	"strings"
	"time"
)

// accessStmt is ALTER DATABASE d SET SINGLE_USER or MULTI_USER.
type accessStmt struct {
	stmtPos
	name   string // "" for CURRENT
	single bool
	evict  bool // WITH ROLLBACK IMMEDIATE or AFTER
}

// alterDatabase parses the rest of ALTER DATABASE. Options other than the name, the
// state and the user access are ignored.
func (p *parser) alterDatabase(at stmtPos) (stmt, error) {
	s := &accessStmt{stmtPos: at}
	var err error
	if !p.acceptWords("CURRENT") {
		if s.name, err = p.ident(); err != nil {
			return nil, err
		}
	}
	switch {
	case p.acceptWords("MODIFY", "NAME"):
		if err := p.expectOp("="); err != nil {
			return nil, err
		}
		name, err := p.ident()
		return &alterDatabaseStmt{stmtPos: at, name: s.name, newName: name}, err
	case !p.acceptWords("SET"):
	case p.is("SINGLE_USER"), p.is("MULTI_USER"):
		s.single = p.advance().upper == "SINGLE_USER"
		s.evict = p.termination()
		return s, nil
	case p.is("ONLINE"), p.is("OFFLINE"):
		offline := p.advance().upper == "OFFLINE"
		return &alterDatabaseStmt{stmtPos: at, name: s.name, offline: offline, evict: p.termination()}, nil
	}
	p.skipStatement()
	return &nopStmt{at}, nil
}

// termination parses the WITH clause of ALTER DATABASE, and reports whether it ends other sessions.
func (p *parser) termination() (evict bool) {
	if p.acceptWords("WITH") {
		evict = p.acceptWords("ROLLBACK")
		p.advance() // IMMEDIATE, NO_WAIT
	}
	return evict
}

func (r *runner) setAccess(x *accessStmt) error {
	s := r.s
	d := s.database(x.name)
	if d == nil {
		return errCannotAlter(x.name)
	}
	if x.single {
		if x.evict && s.eng.opts.Kill != nil {
			s.eng.evict(d, s)
		} else if len(s.eng.sessionsIn(d, s)) > 0 {
			return errf(5070, "Database state cannot be changed while other users are using the database '%s'", d.name).state(2)
		}
		if !r.waitUntilEmpty(d, 5*time.Second) {
			return errDatabaseLocked(d)
		}
	}
	d.singleUser.Store(x.single)
	r.doneWithoutCount(cmdNone)
	return nil
}

// disconnectGrace is how long a session that has disconnected may still be listed in its database.
const disconnectGrace = 500 * time.Millisecond

// waitUntilEmpty waits until no other session is in a database.
func (r *runner) waitUntilEmpty(d *database, most time.Duration) bool {
	for deadline := time.Now().Add(most); len(r.s.eng.sessionsIn(d, r.s)) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) || r.ctx.Err() != nil {
			return false
		}
	}
	return true
}

// evict kills all sessions in d except the given one. It holds e.mu throughout, so that no session
// can close in the meantime. Otherwise a new session could take over a closed session's ID and be
// killed by mistake.
func (e *Engine) evict(d *database, but *Session) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, spid := range e.sessionsInLocked(d, but) {
		e.opts.Kill(spid)
	}
}

// sessionsIn returns the IDs of the other sessions that are in a database.
func (e *Engine) sessionsIn(d *database, but *Session) (spids []int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sessionsInLocked(d, but)
}

func (e *Engine) sessionsInLocked(d *database, but *Session) (spids []int) {
	for s := range e.sessions {
		if s != but && strings.EqualFold(s.info.Load().Database, d.name) {
			spids = append(spids, s.spid)
		}
	}
	return spids
}

// checkDatabaseUse checks whether a session may use a database.
func (e *Engine) checkDatabaseUse(d *database, s *Session) error {
	if d.singleUser.Load() && len(e.sessionsIn(d, s)) > 0 {
		return errf(924, "Database '%s' is already open and can only have one user at a time.", d.name).class(14)
	}
	return nil
}
