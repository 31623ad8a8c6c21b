package tsql

import "strings"

// indexOptions are the options in WITH (...) that change an index's behavior.
type indexOptions struct {
	ignoreDuplicates *bool // nil if IGNORE_DUP_KEY is not given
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
		if strings.EqualFold(p.toks[i].text, "IGNORE_DUP_KEY") {
			o.ignoreDuplicates = new(strings.EqualFold(p.toks[i+2].text, "ON"))
		}
	}
	return o, nil
}

// rebuild sets IGNORE_DUP_KEY for the primary key, which counts as the clustered index.
func (t *table) rebuild(ignoreDuplicates bool) {
	for i, k := range t.keys {
		if k.primary {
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
