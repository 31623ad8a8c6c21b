package churn

import (
	"container/list"
	"path"
	"reflect"
	"strings"
	"sync"
	"unsafe"
)

const module = "sluice.internal/sluice.git/"

// A census has the size of everything that an object references, by name:
//
//	package.Type.field   the elements of the maps, slices, lists and channels in that field
//	*package.Type        the objects of a type of this module
//	package.Type.field*  the other objects that the field references, such as the nodes of a library's tree
//
// Each number is the total over all instances of the type. A field with a stated limit instead has the length of
// its largest container, and what only such fields reference is not counted.
type census map[string]int

// A walker takes a census. It reads without locks, so the objects must not change meanwhile.
type walker struct {
	counts census
	seen   map[object]bool
	limits statedLimits
	// postponed has the fields with a limit. They are walked last, with inCache set, so that the order of a map's
	// keys cannot decide whether a shared object is counted.
	postponed []field
	inCache   bool

	path  []string            // the fields that lead to the current value
	paths map[string][]string // for each name in counts, one way from the root
}

type object struct {
	address unsafe.Pointer
	typ     reflect.Type // of the pointer, slice, map or channel
	length  int          // of a slice
}

type field struct {
	name  string
	value reflect.Value
}

func walkAll(root any, limits statedLimits) *walker {
	w := &walker{counts: census{}, seen: map[object]bool{}, limits: limits, paths: map[string][]string{}}
	w.walk(reflect.ValueOf(root), "")
	w.inCache = true
	for _, f := range w.postponed {
		w.walk(f.value, f.name)
	}
	return w
}

func (w *walker) count(name string, n int) {
	if _, limited := w.limits[name]; limited {
		w.counts[name] = max(w.counts[name], n)
	} else if !w.inCache {
		w.counts[name] += n
		w.paths[name] = append(w.paths[name][:0], w.path...)
	}
}

// walk counts the contents of v. owner is the last field of one of this module's types on the way to v.
func (w *walker) walk(v reflect.Value, owner string) {
	switch v.Kind() {
	case reflect.Interface:
		w.walk(v.Elem(), owner)
	case reflect.Pointer:
		w.walkPointer(v, owner)
	case reflect.Struct:
		w.walkStruct(v, owner)
	case reflect.Array:
		w.walkElements(v, owner)
	case reflect.Slice:
		if w.firstVisit(v, v.Len()) {
			w.count(owner, v.Len())
			w.walkElements(v, owner)
		}
	case reflect.Map:
		if w.firstVisit(v, 0) {
			w.count(owner, v.Len())
			for key, value := range v.Seq2() {
				w.walk(key, owner)
				w.walk(value, owner)
			}
		}
	case reflect.Chan:
		if w.firstVisit(v, 0) {
			w.count(owner, v.Len())
		}
	}
}

func (w *walker) firstVisit(v reflect.Value, length int) bool {
	o := object{v.UnsafePointer(), v.Type(), length}
	if v.IsNil() || w.seen[o] {
		return false
	}
	w.seen[o] = true
	return true
}

func (w *walker) walkElements(v reflect.Value, owner string) {
	if v.Type().Elem().Kind() <= reflect.Complex128 { // numbers reference nothing
		return
	}
	for i := range v.Len() {
		w.walk(v.Index(i), owner)
	}
}

func (w *walker) walkPointer(v reflect.Value, owner string) {
	t := v.Type().Elem()
	if t == reflect.TypeFor[list.Element]() || belongsToTest(t) || !w.firstVisit(v, 0) { // an element counts in its list
		return
	}
	switch {
	case w.inCache:
		w.count(owner, 1)
	case isOwn(t):
		w.count("*"+typeName(t), 1)
	default:
		w.count(owner+"*", 1)
	}
	w.walk(v.Elem(), owner)
}

func (w *walker) walkStruct(v reflect.Value, owner string) {
	switch t := v.Type(); {
	case belongsToTest(t):
	case t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer["):
		target := t.Field(0).Type.Elem().Elem() // the first field has the type [0]*T
		w.walk(reflect.NewAt(target, v.FieldByName("v").UnsafePointer()), owner)
	case t == reflect.TypeFor[sync.Map]():
		w.walk(reflect.ValueOf(entriesOf((*sync.Map)(v.Addr().UnsafePointer()))), owner)
	case t == reflect.TypeFor[list.List]():
		w.walk(reflect.ValueOf(valuesOf((*list.List)(v.Addr().UnsafePointer()))), owner)
	case isOwn(t):
		for f, value := range v.Fields() {
			w.walkField(field{typeName(t) + "." + f.Name, value})
		}
	default:
		for _, value := range v.Fields() {
			w.walk(value, owner)
		}
	}
}

func (w *walker) walkField(f field) {
	if _, limited := w.limits[f.name]; limited {
		w.count(f.name, 0) // shows that the field exists
		if !w.inCache {
			w.postponed = append(w.postponed, f)
			return
		}
	}
	w.path = append(w.path, f.name)
	w.walk(f.value, f.name)
	w.path = w.path[:len(w.path)-1]
}

func entriesOf(m *sync.Map) (all [][2]any) {
	for key, value := range m.Range {
		all = append(all, [2]any{key, value})
	}
	return all
}

func valuesOf(l *list.List) (all []any) {
	for e := l.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value)
	}
	return all
}

func isOwn(t reflect.Type) bool { return strings.HasPrefix(t.PkgPath(), module) }

// belongsToTest reports whether t leads from the node to the test's network and servers.
func belongsToTest(t reflect.Type) bool {
	return t.PkgPath() == "testing" || t.PkgPath() == module+"internal/testing/testnet"
}

// typeName returns package.Type, without type arguments.
func typeName(t reflect.Type) string {
	name, _, _ := strings.Cut(t.Name(), "[")
	return path.Base(t.PkgPath()) + "." + name
}
