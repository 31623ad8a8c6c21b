package savedtables

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/tds"
)

// fields reads the values of a row from the catalog, in order. A value that is missing, NULL or of the wrong type
// makes the row unreadable. It never counts as zero, because zero usually means that a feature is absent.
type fields struct {
	values     []tds.Value
	unreadable bool
}

// eachRow calls read for each row, and reports whether all were readable.
func eachRow(set *tds.ResultSet, read func(*fields)) bool {
	for row := range set.Rows() {
		f := fields{values: row}
		read(&f)
		if f.unreadable {
			return false
		}
	}
	return true
}

// oneRow is like eachRow, for a result that must have one row.
func oneRow(set *tds.ResultSet, read func(*fields)) bool { return set.Len() == 1 && eachRow(set, read) }

// skipNull consumes the next value if it is NULL, and reports whether it was.
func (f *fields) skipNull() bool {
	if len(f.values) == 0 || !f.values[0].Null() {
		return false
	}
	f.values = f.values[1:]
	return true
}

func (f *fields) text() string {
	if len(f.values) == 0 {
		f.unreadable = true
		return ""
	}
	v := f.values[0]
	f.values = f.values[1:]
	if id := v.Type.ID; (id == tds.TypeBit || id == tds.TypeBitN) && !v.Null() {
		return strconv.Itoa(int(v.Raw[len(v.Raw)-1]))
	}
	s, err := v.Text()
	// An unpaired surrogate is decoded as the replacement character, and so could not be sent back.
	f.unreadable = f.unreadable || err != nil || strings.ContainsRune(s, utf8.RuneError)
	return s
}

func (f *fields) number() int64 {
	n, err := strconv.ParseInt(f.text(), 10, 64)
	f.unreadable = f.unreadable || err != nil
	return n
}

func (f *fields) flag() bool { return f.number() != 0 }

// optionalText returns "" for NULL.
func (f *fields) optionalText() string {
	if f.skipNull() {
		return ""
	}
	return f.text()
}

// optionalNumber returns 0 for NULL.
func (f *fields) optionalNumber() int64 {
	if f.skipNull() {
		return 0
	}
	return f.number()
}

// require makes the row unreadable unless ok is true.
func (f *fields) require(ok bool) { f.unreadable = f.unreadable || !ok }
