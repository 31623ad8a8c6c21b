package routing

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

// This file decides which changes are redirects. It does no I/O; guard.go applies its decisions.

// Redirect is a change that sends one bucket's clients to another bucket's server. If the servers have the same
// database and login, nothing else notices that mistake. Its JSON form passes to the new process of an upgrade.
type Redirect struct {
	// Name is the name that is mapped to another bucket. It is "" if the bucket From gets an address of To.
	Name    string `json:"name,omitempty"`
	From    string `json:"from"`
	To      string `json:"to"`
	Address string `json:"address"` // the address by which the clients reach the server of To
	Clients int    `json:"clients"`
	// Returns means that From had Address before To got it. That needs no confirmation.
	Returns bool `json:"returns,omitempty"`
	// OneNode means that Clients omits the other nodes of the fleet.
	OneNode bool          `json:"one_node,omitempty"`
	Example configs.Login `json:"example"` // the login of one of the name's clients

	// newHost means that confirm_new_hosts has refused the address. To is then "", unless another bucket has it.
	newHost bool
}

// ClientGroup counts the connected clients that have the same login. Its JSON form passes between nodes.
type ClientGroup struct {
	Login   configs.Login `json:"login"`
	Bucket  string        `json:"bucket"` // where the clients' own node sends them
	Clients int           `json:"clients"`
	// Entered means that the clients have logged in to another database, and reached Login.Database with USE.
	Entered bool `json:"entered,omitempty"`
}

// AffectedClients describes the clients that a change may redirect.
type AffectedClients struct {
	Groups   []ClientGroup  `json:"groups,omitempty"`    // only those that a Scope covers, and that are not paused
	ByBucket map[string]int `json:"by_bucket,omitempty"` // all clients, by case-folded bucket id
	OneNode  bool           `json:"-"`                   // the other nodes of the fleet were not asked
	// Unpaused counts the clients whose own process has not paused their bucket, by case-folded bucket id. It is nil
	// unless the Scope asks for it.
	Unpaused map[string]int `json:"unpaused,omitzero"`
}

// addressHistory has the addresses that each bucket had before its last change, by case-folded name in the ledger.
type addressHistory map[string]formerAddresses

// formerAddresses is one bucket's entry in an addressHistory. Other buckets have their case-folded names in the ledger.
type formerAddresses struct {
	Addresses  []string `json:"addresses"`
	Sharers    []string `json:"sharers,omitempty"`    // the buckets that had one of them before the change
	Successors []string `json:"successors,omitempty"` // the buckets that had one of them right after the change
}

// ledgerNames returns the case-folded names in the ledger of the buckets that have one of some addresses.
func (x bucketIndex) ledgerNames(addresses []string) (names []string) {
	for _, address := range addresses {
		for _, owner := range x.owners[address] {
			names = append(names, configs.FoldName(owner.SlotsID))
		}
	}
	return names
}

// bucketIndex has the buckets of one table.
type bucketIndex struct {
	all    []configs.EffectiveBucket
	byName map[string]*configs.EffectiveBucket // by case-folded id, and by former id
	owners map[string][]*configs.EffectiveBucket
}

func indexBuckets(t *Table) bucketIndex {
	x := bucketIndex{t.Router.Config().EffectiveBuckets(), map[string]*configs.EffectiveBucket{}, map[string][]*configs.EffectiveBucket{}}
	for i, b := range x.all {
		x.byName[configs.FoldName(b.SlotsID)] = &x.all[i]
	}
	for i, b := range x.all {
		x.byName[configs.FoldName(b.ID)] = &x.all[i]
		for _, address := range addresses(b) {
			x.owners[address] = append(x.owners[address], &x.all[i])
		}
	}
	return x
}

// find returns this table's version of a bucket of another table, even if it was renamed. It may return nil.
func (x bucketIndex) find(b *configs.EffectiveBucket) *configs.EffectiveBucket {
	return cmp.Or(x.byName[configs.FoldName(b.ID)], x.byName[configs.FoldName(b.SlotsID)])
}

// addresses returns a bucket's host and failover hosts, in lower case.
func addresses(b configs.EffectiveBucket) (all []string) {
	for _, address := range append([]string{b.Addr()}, b.FailoverHosts...) {
		all = append(all, strings.ToLower(address))
	}
	return all
}

// ownersOf returns the buckets that have the server of an address, under any name.
func (x bucketIndex) ownersOf(address string, resolved resolvedAddresses) []*configs.EffectiveBucket {
	owners := slices.Clone(x.owners[address])
	if len(resolved[address]) == 0 {
		return owners
	}
	for i, b := range x.all {
		if resolved.includes(addresses(b), address) && !slices.Contains(owners, &x.all[i]) {
			owners = append(owners, &x.all[i])
		}
	}
	return owners
}

// addressRedirects returns the existing buckets that next gives the server of another bucket, without their clients.
func addressRedirects(old, next *Table, history addressHistory, resolved resolvedAddresses) (all []Redirect) {
	before, after := indexBuckets(old), indexBuckets(next)
	for _, b := range after.all {
		was := before.find(&b)
		if was == nil {
			continue
		}
		former := history[configs.FoldName(was.SlotsID)]
		isForeign := func(owner *configs.EffectiveBucket) bool {
			earlier := before.find(owner)
			return earlier == nil || !resolved.same(old.servers[earlier.ID], old.servers[was.ID]) && !old.isStandbyOf(earlier.ID, was.ID)
		}
		for _, address := range addresses(b) {
			if resolved.includes(addresses(*was), address) {
				continue
			}
			owners := slices.Concat(before.ownersOf(address, resolved), after.ownersOf(address, resolved))
			returns := slices.Contains(former.Addresses, address)
			if returns { // restoring a shared server or undoing an exchange is no redirect
				staying := after.ledgerNames([]string{address})
				owners = slices.DeleteFunc(owners, func(owner *configs.EffectiveBucket) bool {
					name := configs.FoldName(owner.SlotsID)
					return slices.Contains(former.Sharers, name) || slices.Contains(former.Successors, name) && !slices.Contains(staying, name)
				})
			}
			if i := slices.IndexFunc(owners, isForeign); i >= 0 {
				all = append(all, Redirect{From: b.ID, To: owners[i].ID, Address: address, Returns: returns})
			}
		}
	}
	return all
}

// isStandbyOf reports whether a bucket serves only read-only routes, one of which takes the readers of primary. A
// failover gives the primary that bucket's address.
func (t *Table) isStandbyOf(id, primary string) (found bool) {
	c := t.Router.Config()
	if m := t.Mapping(); strings.EqualFold(c.DefaultBucket, id) || m != nil && m.Count(id) > 0 {
		return false
	}
	for _, r := range c.Routes {
		if !strings.EqualFold(r.Bucket, id) {
			continue
		}
		if RoutesWriters(r) {
			return false
		}
		found = found || t.takesReaders(r, primary)
	}
	if !found {
		return false
	}
	for name := range t.Listed {
		if strings.EqualFold(t.Resolve(configs.Login{Database: name}).Bucket, id) {
			return false
		}
	}
	return true
}

// takesReaders reports whether a read-only route matches a login that would otherwise go to primary. The route may
// have patterns, or lack the field that selects primary, so each name that leads there is tried.
func (t *Table) takesReaders(r configs.Route, primary string) bool {
	c, sample := t.Router.Config(), sampleLogin(r)
	takes := func(l configs.Login) bool {
		writer := configs.Login{
			Database: cmp.Or(l.Database, sample.Database), User: cmp.Or(l.User, sample.User),
			ServerName: cmp.Or(l.ServerName, sample.ServerName), AppName: cmp.Or(l.AppName, sample.AppName),
		}
		reader := writer
		reader.ReadOnly = true
		return t.Resolve(writer).Bucket == primary && strings.EqualFold(t.Resolve(reader).Bucket, r.Bucket)
	}
	if t.Resolve(sample).Bucket == primary || slices.ContainsFunc(c.Routes, func(other configs.Route) bool { return takes(sampleLogin(other)) }) {
		return true
	}
	for name := range t.Listed {
		if takes(configs.Login{Database: name}) || takes(configs.Login{Database: name, ServerName: strings.ToLower(primary)}) {
			return true
		}
	}
	if m := t.Mapping(); m != nil {
		for name := range m.Names() {
			if bucket, _ := m.Lookup(name); strings.EqualFold(bucket, primary) && takes(WithName(configs.Login{}, c.Directory.Key, name)) {
				return true
			}
		}
	}
	return false
}

// afterChange returns the history that applies once next has replaced old. It omits buckets that next adds or removes.
func (h addressHistory) afterChange(old, next *Table) addressHistory {
	before, after, updated := indexBuckets(old), indexBuckets(next), addressHistory{}
	for _, b := range after.all {
		was := before.find(&b)
		if was == nil {
			continue
		}
		entry, oldAddresses := h[configs.FoldName(was.SlotsID)], addresses(*was)
		gained := slices.DeleteFunc(addresses(b), func(a string) bool { return slices.Contains(oldAddresses, a) })
		returns := slices.ContainsFunc(gained, func(a string) bool { return slices.Contains(entry.Addresses, a) })
		switch name := configs.FoldName(b.SlotsID); {
		case returns:
			// The change undoes the previous one. The bucket gets no entry, so that repeating the mistake needs a
			// confirmation again.
		case len(gained) > 0:
			updated[name] = formerAddresses{
				Addresses: oldAddresses, Sharers: before.ledgerNames(oldAddresses), Successors: after.ledgerNames(oldAddresses),
			}
		case entry.Addresses != nil: // the bucket has no new address, and keeps its entry
			updated[name] = entry
		}
	}
	return updated
}

// nameRedirects returns the names of groups that next maps to a bucket on another server.
func nameRedirects(old, next *Table, groups []ClientGroup) []Redirect {
	if len(groups) == 0 {
		return nil
	}
	before, after := indexBuckets(old), indexBuckets(next)
	found := map[[3]string]Redirect{}
	for _, g := range groups {
		from, to := old.Resolve(g.Login), next.Resolve(g.Login)
		was := before.byName[configs.FoldName(g.Bucket)]
		// A client whose name is routed nowhere keeps its bucket. One that its own node routes differently is
		// that node's concern: it may have applied this change already.
		if to.Bucket == "" || was == nil || from.Bucket != "" && from.Bucket != was.ID {
			continue
		}
		if now := after.find(was); to.Server == old.servers[was.ID] || now != nil && to.Server == next.servers[now.ID] {
			continue
		}
		name := next.decidingName(g.Login, to)
		if rank := slices.Index(precedence, from.By); rank >= 0 && rank < slices.Index(precedence, to.By) {
			name = old.decidingName(g.Login, from)
		}
		if g.Entered && name != displayName(g.Login.Database) { // the group of the clients' login counts them
			continue
		}
		key := [3]string{name, was.ID, to.Bucket}
		found[key] = Redirect{Name: name, From: was.ID, To: to.Bucket, Address: to.Server, Clients: found[key].Clients + g.Clients, Example: g.Login}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Redirect) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.From, b.From), strings.Compare(a.To, b.To))
	})
}

// decidingName returns the name in the configuration or the directory that sends a login to its destination.
func (t *Table) decidingName(l configs.Login, d Destination) string {
	c := t.Router.Config()
	switch d.By {
	case rules.ByRoute:
		r := sampleLogin(c.Routes[d.Route])
		conditions := slices.DeleteFunc([]string{r.Database, r.User, r.ServerName, r.AppName}, func(s string) bool { return s == "" })
		return cmp.Or(displayName(strings.Join(conditions, "/")), "routes")
	case rules.ByDirectory:
		name := c.Directory.Key.Of(l)
		if _, found := t.Mapping().Lookup(name); !found {
			name = l.UserAlias
		}
		return displayName(name)
	case rules.ByDatabaseList:
		return displayName(l.Database)
	case rules.ByServerName:
		return displayName(l.ServerName)
	}
	return "default_bucket"
}

func displayName(name string) string { return directory.DisplayName(directory.Fold(name)) }

// Token returns the text with which an operator confirms r. It includes the destination, so that it cannot confirm
// another change of the same bucket or name.
func (r Redirect) Token() string {
	if r.Name == "" {
		return r.From + "=" + r.Address
	}
	return r.Name + "=" + r.To
}

func (r Redirect) hasSameToken(other Redirect) bool { return r.Token() == other.Token() }

// inEffect reports whether t still has the change that r describes.
func (r Redirect) inEffect(t *Table) bool {
	if r.Name != "" {
		return t.Resolve(r.Example).Bucket == r.To
	}
	return slices.ContainsFunc(t.Router.Config().Buckets, func(b configs.Bucket) bool {
		return b.ID == r.From && slices.Contains(addresses(t.Router.Config().Effective(b)), r.Address)
	})
}
