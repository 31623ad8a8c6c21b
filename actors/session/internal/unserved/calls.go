package unserved

import (
	"cmp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// A procedure whose definition the node has not read may change session state. So the mark keeps a skipped call of it, and
// the client's writes wait until the lookup has ended.

// maxCalls bounds the calls of a mark. A further one counts as lost state.
const maxCalls = 64

// call stands for the unread procedures of one skipped request.
type call struct {
	text  string // see UnreadCalls
	retry uint64 // Action.exact
}

// UnreadCalls returns a batch that calls the unread procedures of verdict v without arguments, or "" if there are none.
// database is the client's current one.
func UnreadCalls(v *statement.Verdict, database string) string {
	var calls []string
	for _, ref := range v.Unread() {
		if ref.Triggers {
			continue
		}
		name := sqlquote.Name(cmp.Or(ref.Database, database)) + "."
		if ref.Schema != "" {
			name += sqlquote.Name(ref.Schema)
		}
		calls = append(calls, "EXEC "+name+"."+sqlquote.Name(ref.Name))
	}
	return strings.Join(calls, " ")
}

func (m *Mark) addCall(c call) {
	calls := slices.Clone(m.calls) // copies of a Mark share the array
	switch i := slices.IndexFunc(calls, func(earlier call) bool { return earlier.text == c.text }); {
	case i >= 0:
		calls[i].retry = only(true, calls[i].retry, c.retry)
	case len(calls) == maxCalls:
		m.addState(c.retry)
	default:
		calls = append(calls, c)
	}
	m.calls = calls
}

// withoutCalls returns the mark without the calls that match.
func (m *Mark) withoutCalls(match func(call) bool) *Mark {
	if !m.has(lostCall) {
		return m
	}
	n := *m
	if n.calls = slices.DeleteFunc(slices.Clone(m.calls), match); len(n.calls) == 0 {
		return n.without(lostCall)
	}
	return &n
}

// UnreadCalls returns the batches whose lookups the client's writes must wait for. m may be nil.
func (m *Mark) UnreadCalls() (texts []string) {
	if m != nil {
		for _, c := range m.calls {
			texts = append(texts, c.text)
		}
	}
	return texts
}

// AfterLookup returns the mark after the lookup for one of its UnreadCalls has ended.
func (m *Mark) AfterLookup(text string, changesState bool) *Mark {
	if m == nil {
		return nil
	}
	n, matches := *m, func(c call) bool { return c.text == text }
	if i := slices.IndexFunc(m.calls, matches); i >= 0 && changesState {
		n.addState(m.calls[i].retry)
	}
	return n.withoutCalls(matches)
}

// AfterFailedLookups returns the mark after the lookups for its UnreadCalls have failed. Their code then counts as
// unreadable, which is not known to change state.
func (m *Mark) AfterFailedLookups() *Mark { return m.without(lostCall) }
