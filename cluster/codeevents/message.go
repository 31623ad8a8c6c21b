package codeevents

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
)

// objectsVersion is the version of message.Objects. A receiver ignores the field in any other version.
const objectsVersion = 2

type message struct {
	Databases map[string][]string `json:"databases,omitempty"` // by bucket
	All       bool                `json:"all,omitempty"`
	// Sibling is true if the sender is another process of this node, after an upgrade. Only one of a
	// node's processes is connected to other nodes. That process forwards changes between its siblings and
	// those nodes.
	Sibling bool `json:"sibling,omitempty"`

	Version int `json:"version,omitempty"`
	// Objects lists the changed objects of some of the Databases, by bucket and database. A receiver that ignores it
	// treats the whole database as changed.
	Objects map[string]map[string][]objectChange `json:"objects,omitempty"`
}

// objectChange is the JSON form of statement.ObjectChange.
type objectChange struct {
	Schema  string `json:"schema,omitempty"`
	Name    string `json:"name,omitempty"`
	Removes bool   `json:"removes,omitempty"`
}

// size returns the bytes that a change counts towards maxBatchBytes.
func (p bucketChange) size() int {
	const jsonOverhead = 16 // the JSON around an object, which needs no escapes
	n := len(p.bucket) + len(p.Database) + 1
	if p.Named {
		return 2*n + len(p.Object.Schema) + len(p.Object.Name) + jsonOverhead
	}
	return n
}

func newMessage(changes []bucketChange) message {
	m := message{Databases: map[string][]string{}, Objects: map[string]map[string][]objectChange{}}
	whole := map[[2]string]bool{}
	for _, p := range changes {
		key := [2]string{p.bucket, p.Database}
		if _, listed := whole[key]; !listed {
			m.Databases[p.bucket] = append(m.Databases[p.bucket], p.Database)
		}
		whole[key] = whole[key] || !p.Named
	}
	for _, p := range changes {
		if whole[[2]string{p.bucket, p.Database}] {
			continue
		}
		if m.Objects[p.bucket] == nil {
			m.Objects[p.bucket] = map[string][]objectChange{}
		}
		m.Objects[p.bucket][p.Database] = append(m.Objects[p.bucket][p.Database], objectChange(p.Object))
		m.Version = objectsVersion
	}
	return m
}

func (m message) changes() (all []bucketChange) {
	if m.All {
		return []bucketChange{{Any, storedcode.Change{Database: Any}}}
	}
	for bucket, databases := range m.Databases {
		for _, database := range databases {
			objects := m.Objects[bucket][database]
			if m.Version != objectsVersion || len(objects) == 0 {
				all = append(all, bucketChange{bucket, storedcode.Change{Database: database}})
				continue
			}
			for _, o := range objects {
				all = append(all, bucketChange{bucket, storedcode.Change{Database: database, Named: true, Object: statement.ObjectChange(o)}})
			}
		}
	}
	return all
}
