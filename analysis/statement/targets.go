package statement

// A trigger fires only on the target of a write. A target may be an alias or a common table expression, which stands for
// other tables. So the text is divided into spans, at reserved words that cannot come between a target and those
// tables. The tables of a span count only if it may write to more than temporary tables and table variables.

// targetSpan is the state of the current span.
type targetSpan struct {
	start       int  // the length of mentions.touched when the span began
	writes      bool // the span has a word that begins a write
	permanent   bool // a target may be a permanent table or view
	wantsTarget bool
	afterTarget bool
	afterDot    bool
	shadowing   shadowFilter
}

// followTargets consumes a token, after noteMention.
func (r *reader) followTargets(t *token) {
	s := &r.mentions.span
	if r.mentions.position.depth == 0 && s.endsAt(t) {
		r.endSpan()
	}
	s.step(t, r.prev)
}

func (s *targetSpan) endsAt(t *token) bool {
	if s.afterDot {
		return false
	}
	switch t.kw {
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		return !s.shadowing.hasWith
	case kwSelect, kwValues, kwIf, kwWhile, kwDeclare, kwReturn, kwBegin, kwExec, kwCreate, kwDrop, kwTruncate:
		return true
	}
	return t.is(';') || t.isWord("WHERE")
}

func (s *targetSpan) step(t *token, prev keyword) {
	s.permanent = s.permanent || s.afterTarget && t.is('.')
	s.afterTarget = false
	s.afterDot = t.is('.')
	switch {
	case startsWrite(t.kw), t.kw == kwInto:
		s.writes = true
		s.wantsTarget = true
	case s.wantsTarget && t.kw != kwFrom:
		s.permanent = s.permanent || t.kind != tokVar && !t.isLocalTempTable()
		s.wantsTarget = false
		s.afterTarget = true
	}
	s.shadowing.step(t, prev, s.afterTarget, false)
}

// endSpan forgets the tables of the current span, if it only reads them. A fragment of dynamic SQL keeps all its
// tables, because its unknown parts may hide a parenthesis or a target.
func (r *reader) endSpan() {
	m := &r.mentions
	if s := &m.span; !r.fragment && !s.permanent && (!s.writes || !s.shadowing.mayShadow()) {
		m.touched = m.touched[:s.start]
	}
	m.span = targetSpan{start: len(m.touched)}
}

// endTargets ends the last span, after endReads. A plain read has no target but scratch tables, even behind an alias.
func (r *reader) endTargets() {
	r.endName()
	r.endSpan()
	if !r.fragment && !r.v.reads.BeyondLocks {
		r.mentions.touched = nil
	}
}
