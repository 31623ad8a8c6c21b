package statement

import (
	"bytes"
	"fmt"
)

// A nonzero @@ERROR or a large @@ROWCOUNT cannot be restored on a server. A saved number can take its place in the text,
// but only where the read certainly sees the previous request's value: in the first statement that runs. That
// statement sets both values, so later reads stay as they are.

// FirstStatement is the first statement that a text runs, if statementEnd knows its form.
type FirstStatement struct {
	text  []byte
	reads []lastValueRead
	// takesArguments means that the statement is a call or a RAISERROR, which allow only constants and variables.
	takesArguments bool
}

// lastValueRead is the place of @@ERROR, @@ROWCOUNT or ROWCOUNT_BIG() in a text.
type lastValueRead struct {
	from, to int
	value    Effects // NeedsError or NeedsRowCount
	typ      string
}

// ReadFirstStatement parses a whole text.
func ReadFirstStatement(utf16 []byte) FirstStatement {
	s := newSyntax(utf16)
	toks, ends := s.rest()
	start := toks.firstRunning()
	f := FirstStatement{text: utf16, takesArguments: toks.kw(start) == kwExec || toks.kw(start) == kwRaiserror || toks.startsWithBareCall()}
	end, known := toks.statementEnd(start)
	known = known && s.isBalanced()
	for i := start + 1; known && i < end; i++ {
		read := lastValueRead{from: ends[i] - len(toks[i].text), to: ends[i], value: NeedsRowCount, typ: "int"}
		switch t := &toks[i]; {
		case t.kw != kwLastError && t.kw != kwLastRowCount:
			continue
		case toks[i-1].isWord("BY"), f.takesArguments && t.kind == tokWord: // the server may refuse these, but not a replacement
			return FirstStatement{}
		case t.kw == kwLastError:
			read.value = NeedsError
		case t.kind == tokWord:
			if !toks.hasEmptyArguments(i) || bytes.ContainsAny(utf16[ends[i]:ends[i+2]], "\r\n") {
				return FirstStatement{}
			}
			read.to, read.typ = ends[i+2], "bigint"
		}
		f.reads = append(f.reads, read)
	}
	return f
}

// Substitutable reports whether the statement reads @@ERROR or the row count, so that Substitute can replace all
// of the text's reads of an earlier request's values. A procedure that it calls may have its own; see CodeReadsLast.
func (f *FirstStatement) Substitutable() bool { return len(f.reads) > 0 }

// RunsNothing reports whether a whole text has only comments, and declarations of scalar variables without values.
func RunsNothing(utf16 []byte) bool {
	if s := NewScanner(utf16); !s.Next() {
		return s.Clear()
	}
	toks, _ := allTokens(utf16)
	return len(toks) > 0 && toks.firstRunning() == len(toks)
}

// Substitute returns the text with n in place of one value, which is NeedsError or
// NeedsRowCount. In an expression, the replacement has no column name or line break, and the function's type. It gets the function's
// nullability from ISNULL. It is not a constant, so it cannot be a column position or fail at compile time.
func (f *FirstStatement) Substitute(which Effects, n int64) []byte {
	w := rewriter{text: f.text}
	for _, read := range f.reads {
		switch {
		case read.value != which:
		case f.takesArguments:
			w.replace(read.from, read.to, toUTF16(fmt.Sprintf(" %d ", n)))
		default:
			before := toUTF16(fmt.Sprintf(" ISNULL(CAST(%d + 0 * @@TRANCOUNT AS %s), ", n, read.typ))
			w.replace(read.from, read.to, before, f.text[read.from:read.to], []byte{')', 0})
		}
	}
	return w.result()
}

// firstRunning returns the index of the first statement that is not the BEGIN of a plain block, or a DECLARE without a value.
func (toks tokenList) firstRunning() int {
	for at := 0; ; {
		switch at = toks.skipSemicolons(at); {
		case toks.kw(at) == kwBegin && toks.startsStatement(at+1):
			at++
		case toks.kw(at) == kwDeclare:
			end, known := toks.statementEnd(at)
			if !known || toks[at:end].has('=') {
				return at
			}
			at = end
		default:
			return at
		}
	}
}

func (toks tokenList) has(punct byte) bool {
	for i := range toks {
		if toks[i].is(punct) {
			return true
		}
	}
	return false
}
