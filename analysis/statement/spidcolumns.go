package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// A column's default may be @@SPID although no login can read it. This file finds the tables that a text inserts
// into, and the columns that a text compares with @@SPID.

// TableBits is a lossy set of table names, with one bit for each.
type TableBits uint64

// AnyTables contains every name.
const AnyTables = ^TableBits(0)

// tableBit considers only ASCII letters and digits, so that names which a collation takes for equal usually match.
func tableBit(name []byte) TableBits {
	h := uint32(0)
	for i := 0; i+1 < len(name); i += 2 {
		if name[i+1] == 0 && name[i] < 0x80 && name[i] != ' ' {
			h = (h ^ uint32(name[i]|0x20)) * 0x9E3779B1
		}
	}
	return 1 << (h >> 26)
}

// InsertTargets returns the tables into which a whole text may insert rows.
func InsertTargets(utf16 []byte) (tables TableBits) {
	s := newSyntax(utf16)
	for more, inserts := true, false; more; {
		more = s.read()
		k := s.tok.kw
		beginsInsert := k == kwInsert || k == kwMerge || k == kwInto
		switch {
		case k == kwExec:
			return AnyTables
		case !more:
			s.endText()
		case beginsInsert, s.nextPosition == asTarget, s.name.position == asTarget, s.name.dot:
			s.place()
		default: // only targets need a place
			continue
		}
		if inserts && s.nameEnded && s.name.position == asTarget {
			tables |= tableBit(s.name.last())
		}
		if inserts && s.position == asTarget && s.role == roleTop {
			return AnyTables
		}
		inserts = beginsInsert || inserts && !startsWrite(k)
	}
	return tables
}

// ComparesSPID reports whether the request depends on @@SPID in another way than by inserting or fetching it.
func (v *Verdict) ComparesSPID() bool { return v.sessionInfo&keysBySPID != 0 }

// maxComparedNames limits each list of a SPIDComparison.
const maxComparedNames = 256

// SPIDComparison has the names of the tables and columns that texts may compare with @@SPID.
type SPIDComparison struct {
	Tables, Columns []string
	Incomplete      bool // the texts have more names
}

// Add parses a whole text. It considers only the tables in among. If the text has @@SPID only in the form
// column = @@SPID, the other names are no columns.
func (c *SPIDComparison) Add(utf16 []byte, among TableBits) {
	var names, compared [][]byte
	var before [2]token
	direct := true
	for s := NewScanner(utf16); s.Next(); before[0], before[1] = before[1], s.tok {
		switch t := &s.tok; {
		case t.isWord("DECLARE"): // the name before the equals sign may be a variable's type
			direct = false
		case t.isName():
			names = append(names, t.text)
		case !isSPID(t):
		case before[0].isName() && before[1].is('='):
			compared = append(compared, before[0].text)
		default:
			direct = false
		}
	}
	if !direct {
		compared = names
	}
	for _, name := range names {
		if tableBit(name)&among != 0 {
			c.add(&c.Tables, name)
		}
	}
	for _, name := range compared {
		c.add(&c.Columns, name)
	}
}

func (c *SPIDComparison) add(list *[]string, utf16 []byte) {
	switch name := tds.DecodeUTF16(utf16); {
	case slices.Contains(*list, name):
	case len(*list) == maxComparedNames:
		c.Incomplete = true
	default:
		*list = append(*list, name)
	}
}
