package backend

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// ResetCheck is the result of testing whether a server's reset isolates one client from the
// next. The zero value is a pass.
type ResetCheck struct {
	// Cleaned lists the state that a reset keeps and Clean removes.
	Cleaned string
	// Failure is why connections are not safe to pass between clients, "" if they are.
	Failure string
}

// ResetMayKeepAnything reports whether any session state may survive a reset: the
// server is known or assumed to keep some, and has not passed the reset check.
func (c *Conn) ResetMayKeepAnything(t Traits) bool { return t.Keeps && !c.resetProven }

// sessionState is one kind of state that a reset must clear, with the T-SQL that creates and
// detects it. In that T-SQL, {} stands for a unique name.
type sessionState struct {
	name      string
	create    string
	exists    string // a T-SQL condition that is true while the state exists
	cleanable bool   // Answer.cleanupBatch has a statement that clears the state
}

// isolatedStates returns the kinds of state to test. They need no permission beyond the public role. The
// transaction is tested first and begun last, so that no other statement affects it or runs inside it.
func isolatedStates() []sessionState {
	return []sessionState{
		{"open transactions", beginTran, "@@TRANCOUNT > 0", true},
		{"temporary tables", "CREATE TABLE #{} (n int)", "OBJECT_ID('tempdb..#{}') IS NOT NULL", false},
		{"SET options", "SET LOCK_TIMEOUT 54321 SET TEXTSIZE 54321", "@@LOCK_TIMEOUT = 54321 OR @@TEXTSIZE = 54321", false},
		{"CONTEXT_INFO", setContext, "SUBSTRING(CONTEXT_INFO(), 1, 6) = " + contextMark, true},
		{"session context", "EXEC sp_set_session_context N'{}', 1, 1", "SESSION_CONTEXT(N'{}') IS NOT NULL", false},
		{"global cursors", "DECLARE {} CURSOR GLOBAL FOR SELECT 1", "CURSOR_STATUS('global', '{}') > -3", false},
		{
			"application locks", "EXEC sp_getapplock @Resource = N'{}', @LockMode = 'Shared', @LockOwner = 'Session', @LockTimeout = 0",
			"APPLOCK_MODE('public', N'{}', 'Session') <> 'NoLock'", false,
		},
	}
}

// unique returns s with a new name, which cannot collide with objects left by an earlier test.
func (s sessionState) unique() sessionState {
	name := "sluice_" + rand.Text()
	s.create, s.exists = strings.ReplaceAll(s.create, "{}", name), strings.ReplaceAll(s.exists, "{}", name)
	return s
}

// ifPresent returns a statement that selects a row if the state exists.
func (s sessionState) ifPresent() string { return " IF " + s.exists + " SELECT 1" }

// ifAbsent returns a statement that selects a row if the state is not detected. It runs right after
// the state is created, to prove that the detection works.
func (s sessionState) ifAbsent() string {
	return " IF CASE WHEN " + s.exists + " THEN 1 ELSE 0 END = 0 SELECT 1"
}

// resetProbe runs the reset check on a connection that no client has used.
type resetProbe struct {
	ctx  context.Context
	conn *Conn
	err  error // a connection error; nothing is sent after it

	survivedStates []sessionState // state that survived a reset
	untested       []string       // state that a client can create, but that could not be observed
	denied         bool           // this login cannot create some state, but another might
}

// run sends a batch. It waits at most half of the remaining time, to leave time for another login.
func (p *resetProbe) run(status tds.Status, text string) (r probeReply) {
	if p.err != nil {
		return r
	}
	timeout := p.conn.cleanTimeout
	if end, ok := p.ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(end)/2)
	}
	_ = p.conn.Net.SetDeadline(time.Now().Add(timeout))
	p.err = p.ctx.Err()
	if p.err == nil { // after SetDeadline, which could overwrite a cancellation's deadline
		// Drivers also send their transaction descriptor with a reset.
		batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: p.conn.probeTransaction}, Text: text}
		r, p.err = p.conn.query(roundtrip.ResetCheck, tds.PacketSQLBatch, status, batch.Append(nil, p.conn.Version))
	}
	return r
}

// afterReset sends a test batch with a reset. A batch that tests for an open transaction also rolls
// it back, because the server would otherwise refuse later requests.
func (p *resetProbe) afterReset(test string) probeReply {
	if strings.Contains(test, "@@TRANCOUNT") { // not every server has @@TRANCOUNT
		test += " " + endTransaction
	}
	r := p.run(tds.StatusReset, test)
	p.conn.probeTransaction = 0
	return r
}

// allCleared creates every kind of state, resets the session, and reports whether all the state is
// gone. It takes two round trips.
func (p *resetProbe) allCleared() bool {
	var create, absent, present string
	for _, s := range isolatedStates() {
		s = s.unique()
		create = s.create + " " + create
		absent += s.ifAbsent()
		present += s.ifPresent()
	}
	return p.run(0, create+absent).empty() && p.afterReset(present).empty()
}

// test creates one kind of state and resets the session. If the state survives or cannot be tested,
// that is recorded in p.
func (p *resetProbe) test(state sessionState) {
	s := state.unique()
	r := p.run(tds.StatusReset, s.create+s.ifAbsent())
	if r.refused {
		switch e := p.run(tds.StatusReset, state.unique().create).firstError; {
		case e == nil && state.create == beginTran: // Azure Synapse has no @@TRANCOUNT to test with
			return
		case e == nil: // the state can be created, but the query that detects it fails
		case p.run(tds.StatusReset, noOpBatch).refused: // even a no-op fails, so this statement is not the cause
		case e.Class == classSyntax || e.Number == errNoProcedure: // the server lacks the feature
			return
		case e.Class == classPermission || e.Class == classGeneral:
			p.denied = true
			return
		}
	}
	if r.empty() {
		if r = p.afterReset(s.ifPresent()); !r.refused {
			if !r.empty() {
				p.survivedStates = append(p.survivedStates, state)
			}
			return
		}
	}
	p.untested = append(p.untested, s.name)
}

// Severities and numbers of server errors. Other severities mean a deadlock or a lack of
// resources, which says nothing about what a client can do.
const (
	classPermission = 14
	classSyntax     = 15
	classGeneral    = 16
	errNoProcedure  = 2812
)

// isCleanable reports whether the cleaning batch removes state that a reset keeps.
func (p *resetProbe) isCleanable(s sessionState) bool {
	return s.cleanable && !p.run(tds.StatusReset, s.create).refused && p.clean() && p.run(0, s.ifPresent()).empty()
}

func (p *resetProbe) clean() bool {
	r := p.run(tds.StatusReset, p.conn.Answer.cleanupBatch())
	p.conn.probeTransaction = 0
	return !r.refused
}

// checkIsolation tests the server's reset. Unless the result is a pass, the connection may
// have state left and must be closed.
func (c *Conn) checkIsolation(ctx context.Context) finding {
	p := resetProbe{ctx: ctx, conn: c}
	if !p.allCleared() {
		for _, s := range isolatedStates() {
			p.test(s)
		}
	}
	if p.err == nil && len(p.survivedStates) > 0 { // the cleaning batch depends on the server's traits
		var traits Traits
		p.err = c.probeTraits(&traits)
		if p.err == nil {
			c.behaviorCache.storeTraits(c.Answer, traits)
		}
		c.Answer.Traits = traits
		c.Answer.Traits.Keeps = true
		p.clean()
	}
	var cleaned, kept []string
	for _, s := range p.survivedStates {
		if p.isCleanable(s) && p.err == nil {
			cleaned = append(cleaned, s.name)
		} else {
			kept = append(kept, s.name)
		}
	}
	f := finding{ResetCheck: ResetCheck{Cleaned: strings.Join(cleaned, ", ")}, stateSurvived: len(p.survivedStates) > 0, err: p.err}
	switch {
	case p.err != nil:
		f.Failure = "the connection failed or timed out during the reset check"
		f.incomplete = true
	case len(kept) > 0:
		f.Failure = "a reset does not clear " + strings.Join(kept, ", ")
		f.validFor = recheckAfter
		f.allLogins = true
	case len(p.untested) > 0:
		f.Failure = "cannot test whether a reset clears " + strings.Join(p.untested, ", ")
		f.incomplete = true
	case p.denied:
		f.validFor = recheckAfter
	default:
		f.allLogins = true
	}
	return f
}
