package storedcode

import (
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// Cause is the origin of a transaction's obstacle.
type Cause struct {
	Statement string // the request's statement.Verdict.Digest, which only observe mode always sets
	Module    string // the procedure, view or function that has the obstacle; "" if the request itself has it
}

// String returns the statement, followed by the module unless the statement shows it.
func (c Cause) String() string {
	name := c.Module[strings.LastIndexByte(c.Module, '.')+1:]
	words := strings.FieldsFunc(c.Statement, func(r rune) bool { return strings.ContainsRune(" .,;()[]", r) })
	for _, word := range words {
		if strings.EqualFold(word, name) {
			return c.Statement
		}
	}
	if name == "" {
		return c.Statement
	}
	return c.Statement + " /* in " + c.Module + " */"
}

// Cause returns the origin of o, if the last CheckReads has found that obstacle. Otherwise it returns the zero value.
func (r *Reads) Cause(o readonly.Obstacle) Cause {
	switch s := r.set; {
	case s == nil:
	case s.obstacle == o:
		return s.cause
	case s.refused && o == readonly.UnreadableCode:
		return s.refusal
	}
	return Cause{}
}

// noteFrom is note for an obstacle whose origin is known.
func (s *readSet) noteFrom(o readonly.Obstacle, c Cause) {
	before := s.obstacle
	s.note(o)
	if s.obstacle != before {
		s.cause = c
	}
}

// noteIn is note for an obstacle in the named object.
func (w *readWalk) noteIn(o readonly.Obstacle, name nameUse) {
	before := w.obstacle
	w.note(o)
	if w.obstacle == before {
		return
	}
	w.module = name.Name
	if name.Schema != "" && name.Schema != statement.AnyName {
		w.module = name.Schema + "." + name.Name
	}
}
