package report

import (
	"slices"

	"sluice.internal/sluice.git/admin/status"
)

// Unreadable lists a bucket's encrypted and CLR modules, except those in pool.stateless_procedures.
type Unreadable struct {
	Modules []string `json:"modules"` // at most status.MaxUnreadable
	Total   int      `json:"total"`   // in a report, at least the highest of all nodes
}

func (u *Unreadable) merge(o Unreadable) {
	all := slices.Concat(u.Modules, o.Modules)
	slices.Sort(all)
	all = slices.Compact(all)
	u.Modules, u.Total = all[:min(len(all), status.MaxUnreadable)], max(u.Total, o.Total, len(all))
}

func (b *Bucket) addUnreadableNote() {
	if u := b.Unreadable; u.Total > 0 {
		b.Notes = append(b.Notes, "In transaction pooling, "+status.DescribeUnreadable(u.Modules, u.Total)+". To prevent that, "+status.UnreadableRemedy+".")
	}
}
