package storedcode

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// procedureVersion identifies the definition that a call is assumed to have run.
type procedureVersion struct {
	name     readonly.Object
	id, date string
}

// Hazards returns the hazards of the transaction's requests and stored code. The result is valid if Full and
// Complete are true, and the server confirms CallConditions.
func (r *Reads) Hazards() readonly.Hazards {
	switch {
	case r.set == nil:
		return 0
	case r.set.refused:
		return r.set.hazards | readonly.UnknownCode
	}
	return r.set.hazards
}

// assumedCall is a procedure whose footprint may be outdated.
type assumedCall struct {
	condition Query    // true if the procedure is unchanged
	through   nameRead // the name in a request that leads to the procedure
}

// CallConditions returns conditions that are all true if the transaction's procedures are those that were analyzed.
func (r *Reads) CallConditions() (conditions []Query) {
	if r.set == nil {
		return nil
	}
	for _, c := range r.set.calls {
		conditions = append(conditions, c.condition)
	}
	return conditions
}

// CallsUnconfirmed records that CallConditions may be false. The procedures are then looked up again, because a new
// version may set a savepoint. They also count as unknown code, because a version between the two may have run.
func (r *Reads) CallsUnconfirmed() {
	s, now := r.set, time.Now()
	s.hazards |= readonly.UnknownCode
	for _, c := range s.calls {
		i := slices.IndexFunc(s.pending, func(p nameRead) bool { return p.view == c.through.view && p.Object == c.through.Object })
		if i < 0 {
			i, s.pending = len(s.pending), append(s.pending, c.through)
		}
		s.pending[i].refutedAt = now
	}
	s.calls = nil
}

// addCall records a procedure for CallConditions, unless it has been looked up again since its last call.
func (s *readSet) addCall(called usedModule, condition Query, through nameRead) {
	switch {
	case !s.full, !through.refutedAt.Before(through.ended):
		return
	case len(s.calls) == maxReads:
		s.note(readonly.NotAnalyzed)
		return
	case s.calls == nil:
		s.calls = map[procedureVersion]assumedCall{}
	}
	s.calls[procedureVersion{called.name, called.code.id, called.code.date}] = assumedCall{condition, through}
}
