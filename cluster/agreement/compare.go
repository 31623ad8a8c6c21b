package agreement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/limits"
)

// Difference is a setting in which nodes differ.
type Difference struct {
	Setting string
	Bucket  string // set if the setting is that bucket's address
	Nodes   string // node names grouped by value, as in "node-1, node-2 vs. node-3"

	versions []version
}

// shard is a part of a setting that has its own hash.
type shard struct {
	setting string
	index   int
}

// version lets Poll recognize the same difference in a later poll. It contains no node names.
type version struct {
	shard
	values string // the conflicting hashes
	// In the directory, offset replaces values. It is another node's hash minus this node's. The hashes
	// are sums, so it stays the same when both nodes gain a tenant.
	offset uint64
}

func (d Difference) String() string {
	return fmt.Sprintf("nodes differ in %s: %s", d.Setting, d.Nodes)
}

// Describe lists the first few differences.
func Describe(all []Difference) string {
	const shown = 5
	var parts []string
	for _, d := range all[:min(len(all), shown)] {
		parts = append(parts, d.String())
	}
	if len(all) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(all)-shown))
	}
	return strings.Join(parts, "; ")
}

// member is one process with its digest.
type member struct {
	node    string
	process limits.Process
	Digest
}

// groups maps each value of a setting to the nodes that have it.
type groups map[string][]string

func (g groups) add(value any, node string) {
	key := fmt.Sprint(value)
	g[key] = append(g[key], node)
}

func (g groups) values() string { return strings.Join(slices.Sorted(maps.Keys(g)), " ") }

func (g groups) nodes() string {
	var parts []string
	for _, nodes := range g {
		slices.Sort(nodes)
		parts = append(parts, strings.Join(slices.Compact(nodes), ", "))
	}
	slices.Sort(parts)
	return strings.Join(parts, " vs. ")
}

// compare returns the differences between members. It covers only the settings and buckets in this node's own
// digest.
func compare(own Digest, members []member) (all []Difference) {
	for _, setting := range slices.Sorted(maps.Keys(own.Settings)) {
		all = append(all, compareSetting(setting, own.Settings[setting], members))
	}
	for _, name := range slices.Sorted(maps.Keys(own.Servers)) {
		all = append(all, compareServers(name, own.Servers[name].ID, members))
	}
	return slices.DeleteFunc(all, func(d Difference) bool { return len(d.versions) == 0 })
}

func compareSetting(setting string, own []uint64, members []member) Difference {
	// Ignore members that lack the setting, because a later release may have dropped it.
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return len(m.Settings[setting]) != len(own) })
	if !slices.ContainsFunc(members, func(m member) bool { return !slices.Equal(m.Settings[setting], members[0].Settings[setting]) }) {
		return Difference{}
	}
	whole := groups{}
	for _, m := range members {
		whole.add(m.Settings[setting], m.node)
	}
	d := Difference{Setting: setting, Nodes: whole.nodes()}
	for i := range own {
		if allEqual(members, setting, i) {
			continue
		}
		values := groups{}
		for _, m := range members {
			if value := m.Settings[setting][i]; setting != directorySetting {
				values.add(value, m.node)
			} else if value != own[i] {
				d.versions = append(d.versions, version{shard: shard{setting, i}, offset: value - own[i]})
			}
		}
		if len(values) > 0 {
			d.versions = append(d.versions, version{shard: shard{setting, i}, values: values.values()})
		}
	}
	return d
}

func allEqual(members []member, setting string, shard int) bool {
	return !slices.ContainsFunc(members, func(m member) bool { return m.Settings[setting][shard] != members[0].Settings[setting][shard] })
}

func compareServers(name, id string, members []member) Difference {
	earlier, differ := make([]Server, 0, 16), false
	for _, m := range members {
		if s, ok := m.Servers[name]; ok {
			differ = differ || slices.ContainsFunc(earlier, s.differs)
			earlier = append(earlier, s)
		}
	}
	if !differ {
		return Difference{}
	}
	hosts := groups{}
	for _, m := range members {
		if s, ok := m.Servers[name]; ok {
			hosts.add(s.Host, m.node)
		}
	}
	return Difference{Setting: "host or port of bucket " + id, Bucket: id, Nodes: hosts.nodes(), versions: []version{{shard: shard{setting: name}, values: hosts.values()}}}
}
