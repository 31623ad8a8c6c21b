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

	// versions lets Poll recognize the same difference in a later poll. A setting is hashed in one or
	// more shards, and each shard that differs adds one key here. The key consists of the conflicting
	// hashes, without node names.
	versions []string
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
		parts = append(parts, strings.Join(slices.Compact(nodes), ", "))
	}
	slices.Sort(parts)
	return strings.Join(parts, " vs. ")
}

// compare returns the differences between members. It covers only the settings and buckets in this node's own
// digest.
func compare(own Digest, members []member) (all []Difference) {
	for _, setting := range slices.Sorted(maps.Keys(own.Settings)) {
		all = append(all, compareSetting(setting, len(own.Settings[setting]), members))
	}
	for _, name := range slices.Sorted(maps.Keys(own.Servers)) {
		all = append(all, compareServers(name, own.Servers[name].ID, members))
	}
	return slices.DeleteFunc(all, func(d Difference) bool { return len(d.versions) == 0 })
}

func compareSetting(setting string, shards int, members []member) Difference {
	// Ignore members that lack the setting, because a later release may have dropped it.
	members = slices.DeleteFunc(slices.Clone(members), func(m member) bool { return len(m.Settings[setting]) != shards })
	if !slices.ContainsFunc(members, func(m member) bool { return !slices.Equal(m.Settings[setting], members[0].Settings[setting]) }) {
		return Difference{}
	}
	whole := groups{}
	for _, m := range members {
		whole.add(m.Settings[setting], m.node)
	}
	d := Difference{Setting: setting, Nodes: whole.nodes()}
	for i := range shards {
		if !slices.ContainsFunc(members, func(m member) bool { return m.Settings[setting][i] != members[0].Settings[setting][i] }) {
			continue
		}
		shard := groups{}
		for _, m := range members {
			shard.add(m.Settings[setting][i], m.node)
		}
		d.versions = append(d.versions, fmt.Sprintln(setting, i, shard.values()))
	}
	return d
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
	return Difference{Setting: "host or port of bucket " + id, Bucket: id, Nodes: hosts.nodes(), versions: []string{fmt.Sprintln(name, hosts.values())}}
}
