package connstring

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// This file finds the values of a table that init would lose or misplace.

// Some tools omit the empty values at the end of a row. But if another value is missing, the later ones are in the wrong
// columns. A password could then become a name, which is printed and logged, so such a table must have complete rows.
var errShortRow = errors.New("the row has fewer columns than the header, so its password may be in the wrong column; " +
	"add the missing values, or a separator for each empty one")

const shortRowNote = "The row has fewer columns than the header, so its last values are taken as empty. If another value is missing, " +
	"the later ones are in the wrong columns: delete the files that init has written, correct the row, and run init again."

// isShort reports whether a row of a table of keywords lacks a cell. A header may end with a separator that its rows do not have.
func (t table) isShort(row inputLine, cells []cell) bool {
	count := len(cells)
	if t.separator == "\t" {
		count += row.trailingTabs
	}
	if !t.byKeyword || count >= len(t.titles) {
		return false
	}
	return cells[len(cells)-1].text == "" || slices.ContainsFunc(t.titles[count:], func(c cell) bool { return c.text != "" })
}

func (t table) hasColumn(keyword string) bool {
	return slices.Contains(t.keywords, keyword)
}

// reads reports whether the column at index i is used.
func (t table) reads(i int) bool {
	keyword := t.keywords[i]
	isSetting := keyword != "" && keyword != "server" && keyword != ignoredKeyword
	return i == t.column || t.titles[i].isAliasTitle() || t.byKeyword && isSetting
}

// notes names the ignored columns, and the titles that they may have been meant to have.
func (t table) notes() (notes []string) {
	var ignored, absent []string
	for i, title := range t.titles {
		later := t.titles[i+1:]
		switch {
		case t.reads(i):
			if t.byKeyword && i != t.column && !title.isAliasTitle() && slices.Contains(t.keywords[i+1:], t.keywords[i]) {
				notes = append(notes, "The column "+strconv.Quote(title.text)+" is ignored wherever a later column with the same meaning has a value.")
			}
		case title.text != "":
			ignored = append(ignored, strconv.Quote(title.text))
		case slices.ContainsFunc(later, func(c cell) bool { return c.text != "" }):
			ignored = append(ignored, "number "+strconv.Itoa(i+1))
		}
	}
	if len(ignored) == 0 {
		return notes
	}
	for _, title := range []string{"Port", "Database", "User", "Password"} {
		if t.byKeyword && !t.hasColumn(normalize(title)) {
			absent = append(absent, title)
		}
	}
	note := "The column " + ignored[0] + " is ignored."
	if len(ignored) > 1 {
		note = "The columns " + strings.Join(ignored, ", ") + " are ignored."
	}
	if len(absent) > 0 {
		note += " To use a column, give it one of the titles " + strings.Join(absent, ", ") + ", and run init again."
	}
	return append(notes, note)
}
