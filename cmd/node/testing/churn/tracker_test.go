package churn

import (
	"reflect"
	"runtime"
	"weak"
)

// tinyObjectBytes is the size below which the runtime may put several objects in one allocation, and so free none of them.
const tinyObjectBytes = 16

// A tracker finds the leaks that a census cannot see. It remembers objects while the node uses them. If one later
// survives a garbage collection although no walk reaches it, then a closure, a timer, a goroutine, a global variable
// or the unused capacity of a slice retains it.
type tracker map[weak.Pointer[byte]]trackedObject

type trackedObject struct {
	typeName string
	round    int // in which the object was first seen
}

// add remembers the objects of this module's types that a walk has reached.
func (tr tracker) add(w *walker, round int) {
	for o := range w.seen {
		if o.typ.Kind() != reflect.Pointer || !isOwn(o.typ.Elem()) || o.typ.Elem().Size() < tinyObjectBytes {
			continue
		}
		p := weak.Make((*byte)(o.address))
		if _, known := tr[p]; !known {
			tr[p] = trackedObject{typeName(o.typ.Elem()), round}
		}
	}
}

// retained counts, by type, the objects of the rounds from first to last that are still in memory, but that the
// walk has not reached.
func (tr tracker) retained(w *walker, first, last int) census {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its objects for one collection
	reached := tracker{}
	reached.add(w, 0)
	c := census{}
	for p, o := range tr {
		if _, ok := reached[p]; !ok && o.round >= first && o.round <= last && p.Value() != nil {
			c[o.typeName]++
		}
	}
	return c
}
