package storedcode

import (
	"strings"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/actors/statement"
)

// precedents are the latest summaries of names whose code leaves session state, in any database of
// the bucket. A client that cannot hold its connection for unread code assumes the precedent, and so
// loses nothing unless the code has really changed. The lock guards them.
type precedents struct {
	byName *simplelru.LRU[precedentKey, *statement.Module] // nil while there are none
}

type precedentKey struct {
	user     string // of a private catalog
	triggers bool
	name     string // in lower case
}

const maxPrecedents = 1024

func (p *precedents) record(c *catalog, l lookup, m *statement.Module) {
	key := precedentKey{c.key.User, l.triggers, strings.ToLower(l.name)}
	switch {
	case !m.Harmless():
		if p.byName == nil {
			p.byName, _ = simplelru.NewLRU[precedentKey, *statement.Module](maxPrecedents, nil) // fails only for a size below 1
		}
		p.byName.Add(key, m)
	case p.byName != nil:
		p.byName.Remove(key)
	}
}

// precedent returns the summary to assume for a reference.
func (v *View) precedent(ref statement.Reference) *statement.Module {
	defer v.lib.lock()()
	if p := v.lib.precedents.byName; p != nil {
		if m, ok := p.Get(precedentKey{v.current.Load().key.User, ref.Triggers, strings.ToLower(ref.Name)}); ok {
			return m
		}
	}
	return nothing
}
