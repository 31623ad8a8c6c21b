package storedcode

import "slices"

// pendingChanges lists the announced changes that no check has covered. The cost of testing a request
// against them does not depend on their number. The zero value is empty.
type pendingChanges struct {
	events     []objectEvent         // in ascending order
	firstEvent map[keyPattern]uint64 // the earliest event for each pattern that an event's key fits
}

// keyPattern is an objectKey in which a part may be wildcardPart.
type keyPattern struct{ schema, name int64 }

const wildcardPart = -1

func (p *pendingChanges) add(e objectEvent) {
	if p.firstEvent == nil {
		p.firstEvent = map[keyPattern]uint64{}
	}
	p.events = append(p.events, e)
	for _, schema := range [...]int64{int64(e.schema), wildcardPart} {
		for _, name := range [...]int64{int64(e.name), wildcardPart} {
			if _, listed := p.firstEvent[keyPattern{schema, name}]; !listed {
				p.firstEvent[keyPattern{schema, name}] = e.event
			}
		}
	}
}

// patternsFor returns the two keyPattern values to look up for the schema or the name of a dependency.
// The value 0 finds the changes whose own schema or name matches any.
func patternsFor(part uint32) [2]int64 {
	if part == 0 {
		return [2]int64{wildcardPart, 0}
	}
	return [2]int64{int64(part), 0}
}

// affect reports whether a change up to the given event concerns any of the names.
func (p *pendingChanges) affect(d dependencies, event uint64) bool {
	return slices.ContainsFunc(d, func(k objectKey) bool {
		for _, schema := range patternsFor(k.schema) {
			for _, name := range patternsFor(k.name) {
				if first, listed := p.firstEvent[keyPattern{schema, name}]; listed && first <= event {
					return true
				}
			}
		}
		return false
	})
}

func (p *pendingChanges) after(event uint64) (rest pendingChanges) {
	for _, e := range p.events {
		if e.event > event {
			rest.add(e)
		}
	}
	return rest
}

func (p *pendingChanges) size() int { return 16*cap(p.events) + 40*len(p.firstEvent) }
