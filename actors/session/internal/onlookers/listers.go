package onlookers

import (
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/utf16word"
)

// Many databases have a procedure for monitoring that lists sessions, and that no program calls. Such a "lister" counts
// only once a request names it, provided that no other stored code does.

// maxListers limits the names for which each request of a bucket is searched. Further listers count at once.
const maxListers = 16

// watch records the listers that the survey has found. The caller holds r.mu.
func (s *survey) watch(r *Registry, listers []string) {
	for _, name := range listers {
		if !r.watchLister(name) {
			s.reads |= OtherSessions
		}
		if !slices.Contains(s.listers, name) {
			s.watched = time.Now()
		}
	}
	s.listers = listers
}

// watchLister makes NamesLister look for a name. It returns false if that is not possible. The caller holds r.mu.
func (r *Registry) watchLister(name string) bool {
	var names []string
	if known := r.listers.Load(); known != nil {
		names = *known
	}
	switch name = strings.ToLower(name); {
	case slices.Contains(names, name):
		return true
	case len(names) == maxListers, name == "", strings.ContainsFunc(name, func(c rune) bool { return !isWordCharacter(c) }):
		return false
	}
	r.listers.Store(new(append(slices.Clone(names), name)))
	return true
}

// HasListers reports whether NamesLister can be true.
func (r *Registry) HasListers() bool { return r.listers.Load() != nil }

// NamesLister reports whether the payload of a request has the name of a lister, in UTF-16. It requires HasListers.
func (r *Registry) NamesLister(payload []byte) bool {
	for _, name := range *r.listers.Load() {
		first := name[0] | ' '
		for at, c := range payload {
			// The name of an RPC follows its length, and is followed by flags. So only the end of the word is checked.
			if c|' ' == first && utf16word.HasPrefix(payload[at:], name) && endsWord(payload[at+2*len(name):]) {
				return true
			}
		}
	}
	return false
}

func endsWord(rest []byte) bool { return len(rest) < 2 || !isWordCharacter(rune(rest[0])) }

func isWordCharacter(c rune) bool {
	return c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}
