package readonly

import (
	"bytes"
	"iter"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Access is the way in which SQL text uses an object.
type Access byte

// The kinds of access. The values are control characters, which cannot occur in a Footprint's names.
const (
	Selects Access = iota + 1 // a table, a view or a synonym
	Applies                   // a function, or a table with a hint in the old syntax
	Calls                     // a procedure
	Changes                   // the target of a write that adds no row and uses no default; only in statement.Undo
	Inserts                   // the target of any other write; only in statement.Undo
)

// Writes reports whether the object is the target of a write.
func (a Access) Writes() bool { return a >= Changes }

// Object is a name as the SQL text spells it. Omitted parts are empty.
type Object struct {
	Access                 Access
	Database, Schema, Name string
}

// maxNameBytes bounds the names of one Footprint.
const maxNameBytes = 16 << 10

// Footprint records whether a batch or definition prevents releasing a transaction (its Obstacle), and
// the objects that it uses, whose definitions may contain further obstacles. It can be copied, and
// stores a few names without allocating.
type Footprint struct {
	Obstacle Obstacle // the first one found; with Full, a final one takes precedence
	// Full makes the footprint go on collecting objects after an obstacle, until one is Obstacle.Final.
	Full bool
	// Partial means that a part of the text was not analyzed, or that names were lost. The text may
	// then have a final obstacle that was not found.
	Partial bool
	// Impersonates means that a module, or a part of it, may run as another user than its caller.
	Impersonates bool
	// BeyondLocks means that there is an obstacle other than LockHint, even if that was the first.
	BeyondLocks bool
	// Irreversible means that there is an obstacle other than LockHint and those of NoteReversible.
	Irreversible bool
	// TempTables means that the text may depend on the session's #tables. It is complete only without an obstacle.
	TempTables bool
	Cursors    Cursors
	Hazards    Hazards // complete only with Full, and without a final obstacle

	// An object is encoded as its Access and three zero-terminated parts.
	inlineLen uint8
	inline    [112]byte
	overflow  string
}

// Cursors counts the uses of API cursors.
type Cursors struct {
	Opened, Closed int32
	Fetched        bool
}

// Add adds the uses of o.
func (c *Cursors) Add(o Cursors) {
	c.Opened += o.Opened
	c.Closed += o.Closed
	c.Fetched = c.Fetched || o.Fetched
}

// Settled reports whether the rest of a text can change neither the obstacle nor the objects.
func (f *Footprint) Settled() bool { return f.BeyondLocks && (!f.Full || f.Obstacle.Final()) }

// Note records an obstacle.
func (f *Footprint) Note(o Obstacle) {
	if o != None {
		f.Irreversible = f.Irreversible || o.BeyondLocks()
		f.note(o, o.BeyondLocks())
	}
}

// NoteReversible records an obstacle that a rollback and a reset may undo. statement.Undo decides whether they do.
func (f *Footprint) NoteReversible(o Obstacle) { f.note(o, true) }

// NoteAppLock records a call that takes or releases an application lock. It is no plain read, but it writes nothing.
func (f *Footprint) NoteAppLock() {
	f.Irreversible = true // the call may have a timeout, and the lock may belong to the session
	f.note(OtherStatement, false)
}

func (f *Footprint) note(o Obstacle, beyondLocks bool) {
	if f.Settled() {
		return
	}
	f.Obstacle = f.Obstacle.Or(o)
	f.BeyondLocks = f.BeyondLocks || beyondLocks
	f.Hazards |= o.Hazards()
	if f.Settled() {
		*f = Footprint{Obstacle: f.Obstacle, Full: f.Full, Partial: f.Partial || !f.Full, Impersonates: f.Impersonates, BeyondLocks: true, Irreversible: true}
	}
}

// NoteGap records an obstacle for something that could not be analyzed, and sets Partial.
func (f *Footprint) NoteGap(o Obstacle) {
	f.Note(o)
	f.Partial = true
	f.Hazards |= UnknownCode
}

// Add records an object, whose name is in UTF-16LE.
func (f *Footprint) Add(a Access, database, schema, name []byte) {
	var room [128]byte
	entry := append(room[:0], byte(a))
	for _, part := range [...][]byte{database, schema, name} {
		for i := 0; i+1 < len(part); i += 2 {
			c := rune(part[i]) | rune(part[i+1])<<8
			if c < ' ' || utf16.IsSurrogate(c) {
				f.NoteGap(UnreadableCode)
				return
			}
			entry = utf8.AppendRune(entry, c)
		}
		entry = append(entry, 0)
	}
	f.add(entry)
}

// add appends one or more encoded objects.
func (f *Footprint) add(entries []byte) {
	switch {
	case f.Settled(), bytes.Contains(f.inline[:f.inlineLen], entries):
	case len(entries) <= len(f.inline)-int(f.inlineLen):
		f.inlineLen += uint8(copy(f.inline[f.inlineLen:], entries))
	default:
		f.addOverflow(string(entries))
	}
}

func (f *Footprint) addOverflow(entries string) {
	switch {
	case f.Settled(), strings.Contains(f.overflow, entries):
	case len(f.overflow)+len(entries) > maxNameBytes:
		f.NoteGap(UnreadableCode)
	default:
		f.overflow += entries
	}
}

// Merge adds everything that o has recorded.
func (f *Footprint) Merge(o *Footprint) {
	f.Full = f.Full || o.Full
	f.Partial = f.Partial || o.Partial
	f.Impersonates = f.Impersonates || o.Impersonates
	f.TempTables = f.TempTables || o.TempTables
	f.Irreversible = f.Irreversible || o.Irreversible
	f.Hazards |= o.Hazards
	f.note(o.Obstacle, o.BeyondLocks)
	f.Cursors.Add(o.Cursors)
	f.add(o.inline[:o.inlineLen])
	f.addOverflow(o.overflow)
}

// Has reports whether any object is accessed in the given way.
func (f *Footprint) Has(a Access) bool {
	return bytes.IndexByte(f.inline[:f.inlineLen], byte(a)) >= 0 || strings.IndexByte(f.overflow, byte(a)) >= 0
}

// Objects returns the objects, perhaps with repetitions. A settled footprint has none.
func (f *Footprint) Objects() iter.Seq[Object] {
	return func(yield func(Object) bool) {
		for rest := string(f.inline[:f.inlineLen]) + f.overflow; rest != ""; {
			o := Object{Access: Access(rest[0])}
			o.Database, rest, _ = strings.Cut(rest[1:], "\x00")
			o.Schema, rest, _ = strings.Cut(rest, "\x00")
			o.Name, rest, _ = strings.Cut(rest, "\x00")
			if !yield(o) {
				return
			}
		}
	}
}

// Unconfirmed is the T-SQL variable that the statements of storedcode.Confirmation declare. They leave it 0
// only if the server has found that a transaction's objects are what the node assumes.
const Unconfirmed = "@unconfirmed"
