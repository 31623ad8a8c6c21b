package tsql

import (
	"slices"
	"strconv"
	"strings"
)

// indexOptions are the options in WITH (...) of an index or table.
type indexOptions struct {
	ignoreDuplicates *bool // nil if IGNORE_DUP_KEY is not given
	indexStorage
}

// indexStorage are the options of an index that only the catalog shows.
type indexStorage struct {
	fillFactor, compression         int64
	padded, noRowLocks, noPageLocks bool
}

func (o indexOptions) ignores() bool { return o.ignoreDuplicates != nil && *o.ignoreDuplicates }

// indexOptions parses an optional WITH (...).
func (p *parser) indexOptions() (o indexOptions, err error) {
	if !p.is("WITH") || p.peek(1).text != "(" {
		return o, nil
	}
	p.advance()
	start := p.i
	if err := p.skipParens(); err != nil {
		return o, err
	}
	for i := start; i+2 < p.i; i++ {
		value := strings.ToUpper(p.toks[i+2].text)
		switch strings.ToUpper(p.toks[i].text) {
		case "IGNORE_DUP_KEY":
			o.ignoreDuplicates = new(value == "ON")
		case "PAD_INDEX":
			o.padded = value == "ON"
		case "ALLOW_ROW_LOCKS":
			o.noRowLocks = value == "OFF"
		case "ALLOW_PAGE_LOCKS":
			o.noPageLocks = value == "OFF"
		case "DATA_COMPRESSION":
			o.compression = int64(max(0, slices.Index(compressions, value)))
		case "FILLFACTOR":
			if o.fillFactor, err = strconv.ParseInt(value, 10, 8); err != nil {
				return o, errSyntax(value)
			}
		}
	}
	return o, nil
}

// rebuild sets IGNORE_DUP_KEY for the clustered index.
func (t *table) rebuild(ignoreDuplicates bool) {
	for i, k := range t.keys {
		if k.clustered {
			next := *k
			next.ignoreDuplicates = ignoreDuplicates
			t.keys[i] = &next
		}
	}
}

// ignoredRow is the rowid of a row that IGNORE_DUP_KEY has discarded.
const ignoredRow = -1

// onConflict returns the clauses with which SQLite's INSERT discards duplicates for IGNORE_DUP_KEY.
func (w *rowWriter) onConflict() (sql string) {
	for _, k := range w.t.keys {
		if w.mayIgnore && k.unique && k.ignoreDuplicates && k.filter == "" {
			sql += " ON CONFLICT(" + w.t.sqlCols(k.cols) + ") DO NOTHING"
		}
	}
	return sql
}
