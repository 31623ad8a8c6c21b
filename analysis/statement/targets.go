package statement

// A trigger fires only on the target of a write. A target may be an alias or a common table expression, which stands for
// other tables. So the text is divided into spans, at reserved words that cannot come between a target and those
// tables. The tables of a span count only if it may write to more than temporary tables and table variables.

// targetSpan is the state of the current span.
type targetSpan struct {
	start       int  // the length of tableMentions.touched when the span began
	writes      bool // the span has a word that begins a write
	permanent   bool // a target may be a permanent table or view
	wantsTarget bool
	afterTarget bool
	shadowing   shadowFilter
}

// followTargets consumes a token, after step.
func (m *tableMentions) followTargets(sc *scope, t *token) {
	if sc.depth == 0 && !sc.name.dot && !sc.isOrdinary() && endsSpan(&sc.syntax, t) {
		m.endSpan(sc)
	}
	m.span.step(&sc.syntax, t)
}

func endsSpan(at *syntax, t *token) bool {
	if startsWrite(t.kw) && !at.isMergeAction() && at.last != roleClose { // no common table expression precedes it
		return true
	}
	return t.starts == startsYes || t.kw == kwSelect || t.kw == kwValues || t.kw == kwExec || at.role == roleFilter && t.isWord("WHERE")
}

func (s *targetSpan) step(at *syntax, t *token) {
	s.permanent = s.permanent || s.afterTarget && t.is('.')
	s.afterTarget = false
	switch {
	case startsWrite(t.kw) && !at.isMergeAction(), t.kw == kwInto:
		s.writes = true
		s.wantsTarget = true
	case s.wantsTarget && t.kw != kwFrom:
		s.permanent = s.permanent || t.kind != tokVar && !t.isLocalTempTable()
		s.wantsTarget = false
		s.afterTarget = true
	}
	s.shadowing.step(at, s.afterTarget, false)
}

// endSpan forgets the tables of the current span, if it only reads them. A fragment of dynamic SQL keeps all its
// tables, because its unknown parts may hide a parenthesis or a target.
func (m *tableMentions) endSpan(sc *scope) {
	if s := &m.span; !sc.fragment && !s.permanent && (!s.writes || !s.shadowing.mayShadow()) {
		m.touched = m.touched[:s.start]
	}
	m.span = targetSpan{start: len(m.touched)}
}

// endTargets ends the last span, after endReads. A plain read has no target but scratch tables, even behind an alias.
func (m *tableMentions) endTargets(sc *scope) {
	m.endSpan(sc)
	if !sc.fragment && !sc.v.reads.BeyondLocks {
		m.touched = nil
	}
}
