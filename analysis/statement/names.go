package statement

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"sluice.internal/sluice.git/tds"
)

// AnyName in an ObjectName or a Reference stands for every schema, or for every table.
const AnyName = "*"

// anyName is AnyName in UTF-16LE.
const anyName = AnyName + "\x00"

// Names lists the objects of a database that need further analysis when a text names them. It is
// immutable.
//
// The main set holds the objects for which a write may fire a trigger. These are tables with triggers,
// and the views, synonyms and cascading tables that lead to them. The set may have false positives,
// but no false negatives. So it ignores accents, and leaves the comparison to the server's lookup.
//
// Names also records the objects whose results depend on the backend (see BackendUse), and the
// LoginValues that the database's code reads.
type Names struct {
	objects  map[uint32]struct{}
	partial  bool
	anyTable bool // any name may be in the set

	backendUses    map[uint32]BackendUse
	loginValues    LoginValues
	foreseen       Foreseen
	ignoresAccents bool // accents are ignored in the keys of backendUses, whose matches no lookup confirms

	unsearched *Names // the objects that may be missing from backendUses, or nil; see WithUnsearched
}

// NewNames returns the set of the given objects. The second argument is
// ignored.
func NewNames(objects, _ []string) *Names {
	n := &Names{objects: map[uint32]struct{}{}}
	for _, s := range objects {
		n.objects[foldedHash(tds.AppendUTF16(nil, s), true)] = struct{}{}
	}
	return n
}

// Partial returns a copy of n that is marked incomplete. A login does not see
// objects on which it has no permission, although its writes may reach them.
func (n *Names) Partial() *Names {
	with := *n
	with.partial = true
	return &with
}

// WithAnyTable returns a copy of n whose Has method is true for every name. Use it after the database
// has changed, when any table may have gained a trigger.
func (n *Names) WithAnyTable() *Names {
	with := *n
	with.anyTable = true
	return &with
}

// IgnoringAccents returns a copy of n for a database whose collation ignores accents. It must precede
// WithBackendUses.
func (n *Names) IgnoringAccents() *Names {
	with := *n
	with.ignoresAccents = true
	return &with
}

func (n *Names) backendUseKey(name []byte) uint32 { return foldedHash(name, n.ignoresAccents) }

// Has reports whether a UTF-16LE name may be in the set.
func (n *Names) Has(name []byte) bool {
	return n.anyTable || len(n.objects) > 0 && (string(name) == anyName || n.has(name))
}

func (n *Names) has(name []byte) bool {
	_, ok := n.objects[foldedHash(name, true)]
	return ok
}

// Size is the approximate memory that the names hold, in bytes.
func (n *Names) Size() int { return 128 + 16*(len(n.objects)+len(n.backendUses)) }

const hashSeed, hashPrime = 2166136261, 16777619 // FNV-1a

// foldedHash hashes a name. It ignores case and trailing spaces, and optionally accents. It treats
// all other non-ASCII characters as equal.
func foldedHash(name []byte, ignoreAccents bool) uint32 {
	for n := len(name); n >= 2 && name[n-2] == ' ' && name[n-1] == 0; n -= 2 {
		name = name[:n-2]
	}
	h := uint32(hashSeed)
	for i := 0; i+1 < len(name); i += 2 {
		c := rune(name[i]) | rune(name[i+1])<<8
		if c < utf8.RuneSelf || !ignoreAccents {
			h = hashLetter(h, c)
			continue
		}
		for _, letter := range baseLetters(c) {
			h = hashLetter(h, letter)
		}
	}
	return h
}

func hashLetter(h uint32, c rune) uint32 {
	switch {
	case c >= utf8.RuneSelf:
		c = 0xFF
	case c >= 'a' && c <= 'z':
		c -= 'a' - 'A'
	}
	return (h ^ uint32(c)) * hashPrime
}

// asciiEquivalents has the letters that collations may equate with ASCII ones, although Unicode does not.
var asciiEquivalents = map[rune]string{'æ': "ae", 'ð': "d", 'đ': "d", 'ħ': "h", 'ı': "i", 'ł': "l", 'ø': "o", 'œ': "oe", 'ß': "ss", 'þ': "th", 'ŧ': "t"}

// baseLetters returns a character without its accents.
func baseLetters(c rune) (letters []rune) {
	for _, part := range norm.NFKD.String(string(c)) {
		if ascii, ok := asciiEquivalents[unicode.ToLower(part)]; ok {
			letters = append(letters, []rune(ascii)...)
		} else if !unicode.Is(unicode.Mn, part) {
			letters = append(letters, part)
		}
	}
	return letters
}
