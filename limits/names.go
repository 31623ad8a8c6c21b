package limits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Process identifies one run of a process, as "name#random". The name is the instance
// ID, which survives a restart. The random part does not.
type Process string

// NewProcess returns the ID of a new process. random must be unique to this run.
func NewProcess(name string, random uint64) Process {
	return Process(fmt.Sprintf("%s#%016x", name, random))
}

// Name is the instance id.
func (p Process) Name() string {
	name, _, _ := strings.Cut(string(p), "#")
	return name
}

// Session identifies one incarnation of a process in the ledger, as "name#random/n".
// Slots, promises and loans belong to a session, never to a name (R1). A process that
// loses its session starts a new one.
type Session string

func (p Process) session(n int) Session { return Session(fmt.Sprintf("%s/%d", p, n)) }

// Process is the process a session belongs to.
func (s Session) Process() Process {
	p, _, _ := strings.Cut(string(s), "/")
	return Process(p)
}

// Name is the instance id of the session's process.
func (s Session) Name() string { return s.Process().Name() }

// Epoch identifies one generation of the ledger's contents. A ledger that may have lost
// data continues under a higher number. The tag distinguishes two ledgers that reach
// the same number independently.
type Epoch struct {
	N   uint64 `json:"n"`
	Tag string `json:"tag"`
}

func (e Epoch) String() string { return fmt.Sprintf("%d.%s", e.N, e.Tag) }

// Counts are numbers of slots by bucket.
type Counts map[string]int

// clone returns a copy without zero entries.
func (c Counts) clone() Counts {
	out := make(Counts, len(c))
	for b, n := range c {
		if n != 0 {
			out[b] = n
		}
	}
	return out
}

// sorted returns the keys of m in order. No result may depend on map order, or a
// simulated schedule could not be replayed.
func sorted[K cmp.Ordered, V any](m map[K]V) []K {
	if len(m) == 0 {
		return nil
	}
	keys := slices.AppendSeq(make([]K, 0, len(m)), maps.Keys(m))
	slices.Sort(keys)
	return keys
}

// merged copies the entries of from into to, which may be nil, and returns the result.
func merged[M ~map[K]V, K comparable, V any](to, from M) M {
	if to == nil {
		return maps.Clone(from)
	}
	maps.Copy(to, from)
	return to
}
