package statement

import (
	"bytes"
	"fmt"
	"strings"
)

// A nonzero @@ERROR or a large @@ROWCOUNT cannot be restored on a server. A saved number can take its place in the text,
// but only where the read certainly sees the previous request's value: in the first statement that runs. That
// statement sets both values, so later reads stay as they are.

// FirstStatement is the first statement that a text runs, if it has one of a few simple forms: IF, SELECT without FROM,
// SET of a variable, PRINT, or DECLARE with a value. It must call no user function and have no subquery.
type FirstStatement struct {
	text  []byte
	reads []lastValueRead
}

// lastValueRead is the place of @@ERROR, @@ROWCOUNT or ROWCOUNT_BIG() in a text.
type lastValueRead struct {
	from, to int
	value    Effects // NeedsError or NeedsRowCount
	typ      string
}

// ReadFirstStatement parses a whole text.
func ReadFirstStatement(utf16 []byte) FirstStatement {
	toks, ends := allTokens(utf16)
	f := FirstStatement{text: utf16}
	start := toks.firstRunning()
	end, simple := toks.simpleStatement(start)
	for i := start; simple && i < end; i++ {
		read := lastValueRead{from: ends[i] - len(toks[i].text), to: ends[i], value: NeedsRowCount, typ: "int"}
		switch t := &toks[i]; {
		case t.kw == kwLastError:
			read.value = NeedsError
		case t.kw != kwLastRowCount:
			continue
		case t.kind == tokWord:
			if i+2 >= end || !toks[i+1].is('(') || !toks[i+2].is(')') || bytes.ContainsAny(utf16[ends[i]:ends[i+2]], "\r\n") {
				return FirstStatement{}
			}
			read.to, read.typ = ends[i+2], "bigint"
		}
		f.reads = append(f.reads, read)
	}
	return f
}

// Substitutable reports whether the statement reads @@ERROR or the row count, so that Substitute can replace all
// of the text's reads of an earlier request's values.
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
// NeedsRowCount. Each replacement has no column name or line break, and the function's type. It gets the function's
// nullability from ISNULL. It is not a constant, so it cannot be a column position or fail at compile time.
func (f *FirstStatement) Substitute(which Effects, n int64) []byte {
	var out []byte
	done := 0
	for _, read := range f.reads {
		if read.value != which {
			continue
		}
		out = append(out, f.text[done:read.from]...)
		out = append(out, toUTF16(fmt.Sprintf(" ISNULL(CAST(%d + 0 * @@TRANCOUNT AS %s), ", n, read.typ))...)
		out = append(append(out, f.text[read.from:read.to]...), ')', 0)
		done = read.to
	}
	return append(out, f.text[done:]...)
}

// firstRunning returns the index of the first statement that is not the BEGIN of a plain block, or a DECLARE without a value.
func (toks tokenList) firstRunning() int {
	for at := 0; ; {
		switch at = toks.skipSemicolons(at); {
		case toks.kw(at) == kwBegin && toks.startsStatement(at+1):
			at++
		case toks.kw(at) == kwDeclare:
			end, simple := toks.simpleStatement(at)
			if !simple || toks[at:end].has('=') {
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

// clauseWords are the words without a keyword that make a statement more than a list of expressions.
var clauseWords = strings.Fields("UNION EXCEPT INTERSECT ORDER GROUP HAVING TOP OPTION COMPUTE OVER NEXT")

// simpleStatement returns the end of the statement at index start, if it has a form that FirstStatement allows. An IF
// ends with its condition.
func (toks tokenList) simpleStatement(start int) (end int, simple bool) {
	switch k := toks.kw(start); {
	case k == kwIf, k == kwSelect, k == kwPrint, k == kwDeclare:
	case k != kwSet || start+1 == len(toks) || toks[start+1].kind != tokVar:
		return 0, false
	}
	parentheses, cases := 0, 0
	for end = start + 1; end < len(toks); end++ {
		switch t := &toks[end]; {
		case t.kw == kwCase:
			cases++
		case cases > 0 && t.kw == kwEnd:
			cases--
		case cases > 0 && t.kw == kwElse:
		case toks.startsStatement(end), t.kw == kwThrow:
			return end, parentheses == 0 && cases == 0
		case t.is('('):
			parentheses++
		case t.is(')'):
			parentheses--
		case t.is('.'), t.is(':'), t.kind == tokWord && t.isOneOf(clauseWords):
			return 0, false
		case t.kw == kwFrom, t.kw == kwInto, t.kw == kwFor, t.kw == kwWith, t.kw == kwCursor, t.kw == kwTable:
			return 0, false
		}
	}
	return end, parentheses == 0 && cases == 0
}
