package statement

import "sluice.internal/sluice.git/tds"

// AnyName in an ObjectName or a Reference stands for every schema, or for every table.
const AnyName = "*"

// anyName is AnyName in UTF-16LE.
const anyName = AnyName + "\x00"

// Names are the objects of one database at which a write may run code: tables with
// triggers, and what may lead to them (views, synonyms, tables whose changes
// cascade). It may have false positives, but no false negatives. It is immutable.
type Names struct {
	objects  map[uint32]struct{}
	partial  bool
	anyTable bool // every name may be among the objects

	uses  map[uint32]BackendUse
	login LoginValues
}

// NewNames makes Names of the names of objects. The second list, once that of other
// databases, is ignored.
func NewNames(objects, _ []string) *Names {
	n := &Names{objects: map[uint32]struct{}{}}
	for _, s := range objects {
		n.objects[folded(tds.AppendUTF16(nil, s))] = struct{}{}
	}
	return n
}

// Partial returns n as names that are not all there are: a login does not see the
// objects on which it has no permission, though its writes may reach them.
func (n *Names) Partial() *Names {
	with := *n
	with.partial = true
	return &with
}

// WithAnyTable returns n for a database that has changed, so that any table may have triggers.
func (n *Names) WithAnyTable() *Names {
	with := *n
	with.anyTable = true
	return &with
}

// Has reports whether a name in UTF-16LE may be among them.
func (n *Names) Has(name []byte) bool {
	return n.anyTable || len(n.objects) > 0 && (string(name) == anyName || n.has(name))
}

func (n *Names) has(name []byte) bool {
	_, ok := n.objects[folded(name)]
	return ok
}

// Size is the approximate memory that the names hold, in bytes.
func (n *Names) Size() int { return 128 + 16*(len(n.objects)+len(n.uses)) }

// folded is a hash of a name that ignores case and trailing spaces, and takes all
// letters outside ASCII for the same.
func folded(name []byte) uint32 {
	for n := len(name); n >= 2 && name[n-2] == ' ' && name[n-1] == 0; n -= 2 {
		name = name[:n-2]
	}
	h := uint32(hashSeed)
	for i := 0; i+1 < len(name); i += 2 {
		c := name[i]
		switch {
		case name[i+1] != 0 || c >= 0x80:
			c = 0xFF
		case c >= 'a' && c <= 'z':
			c -= 'a' - 'A'
		}
		h = (h ^ uint32(c)) * hashPrime
	}
	return h
}
