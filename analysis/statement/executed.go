package statement

import (
	"iter"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// A batch executes its own text and the statement argument of EXEC (...),
// sp_executesql and similar procedures, including one passed in a variable.
// All other strings are values. The body of a CREATE PROCEDURE is stored, not
// executed.

// unknownPart stands for a computed or truncated part of an executed text. It is a letter, so it
// merges with an adjacent name. Thus 'DROP DATABASE app' + @n is not read as dropping "app".
const unknownPart = "\uA7FF"

// runText is one text that a batch executes.
type runText struct {
	text []byte
	toks []token
	// batchOffsets holds, for each character of text, its byte offset in the batch. The offset is -1
	// if the character must not be rewritten: it is computed, or the batch also uses its string as
	// data. The slice is nil if text is the batch itself.
	batchOffsets []int32
}

// eachRunText visits a batch and the texts that it executes. If whole is false, the batch may be
// truncated anywhere.
func eachRunText(batch []byte, whole bool, visit func(*runText) bool) {
	batch = batch[: len(batch)&^1 : len(batch)&^1]
	if !whole {
		batch = tds.AppendUTF16(batch, unknownPart+"'") // the quote ends a truncated string
	}
	(&runText{text: batch}).walk(0, visit)
}

func (e *runText) walk(level int, visit func(*runText) bool) bool {
	l := lexer{b: e.text, final: true}
	var t token
	for l.next(&t); t.kind > tokCut; l.next(&t) {
		e.toks = append(e.toks, t)
	}
	if definesModule(e.toks) {
		return true
	}
	if !visit(e) {
		return false
	}
	if level+1 == maxLevels { // a more deeply nested text pins the client
		return true
	}
	for _, parts := range e.dynamicTexts() {
		if !e.join(parts).walk(level+1, visit) {
			return false
		}
	}
	return true
}

// definesModule reports whether a text creates or alters a procedure, trigger, function or view.
func definesModule(toks []token) bool {
	for i := range toks {
		switch toks[i].kw {
		case kwCreate, kwOr, kwAlter:
		case kwProcedure, kwTrigger, kwFunction, kwView:
			return i > 0
		default:
			return false
		}
	}
	return false
}

// offset returns the offset in e.text at which the text of token t begins.
func (e *runText) offset(t *token) int { return cap(e.text) - cap(t.text) }

// batchOffset converts an offset in e.text to an offset in the batch, or -1 if there is none.
func (e *runText) batchOffset(at int) int {
	if e.batchOffsets == nil {
		return at
	}
	return int(e.batchOffsets[at/2])
}

// calls yields each procedure call in the text: the procedure's unqualified name, and all tokens from
// its arguments on. It skips calls on linked servers.
func (e *runText) calls() iter.Seq2[*token, []token] {
	return func(yield func(*token, []token) bool) {
		for i := range e.toks {
			toks := e.toks[i:]
			switch {
			case toks[0].kw == kwExec, toks[0].kw == kwCall && i > 0 && e.toks[i-1].kind == tokPunct:
				if toks = toks[1:]; len(toks) > 2 && toks[0].kind == tokVar && toks[1].is('=') {
					toks = toks[2:] // skip "@status ="
				}
			case i > 0:
				continue // only the first statement can call a procedure without EXEC
			}
			n := parseName(toks)
			proc, rest := n.last(), toks[n.size:]
			if proc == nil && len(toks) > 0 && (toks[0].kind == tokString || toks[0].kind == tokVar) {
				proc, rest = &toks[0], toks[1:]
			}
			if len(rest) > 1 && rest[0].is(';') && rest[1].kind == tokNumber {
				rest = rest[2:] // skip the number of a grouped procedure
			}
			if proc != nil && n.n < 4 && !yield(proc, rest) {
				return
			}
		}
	}
}

// statementOf returns the argument that a system procedure executes or prepares, nil if it has none.
func statementOf(proc string, args []argument) *argument {
	place := systemProcNamed(proc).textIndex
	if place < 0 {
		return nil
	}
	for i := range args {
		if strings.EqualFold(args[i].name, "@stmt") || strings.EqualFold(args[i].name, "@statement") {
			return &args[i]
		}
	}
	if place < len(args) {
		return &args[place]
	}
	return nil
}

// ExecutedCall is a call of a system procedure that a batch executes.
type ExecutedCall struct {
	// Name is the last part of the procedure's name in UTF-16LE, without quotes.
	Name []byte
	// From and To are the byte range of the call's first argument in the batch, so that the caller can
	// replace the argument. Both are 0 if the argument is not a number, or if it lies in a string that
	// the batch also uses as data.
	From, To int
}

// ExecutedCalls yields the system procedure calls in a UTF-16LE batch and in
// the literal parts of its dynamic SQL.
func ExecutedCalls(batch []byte) iter.Seq[ExecutedCall] {
	return func(yield func(ExecutedCall) bool) {
		eachRunText(batch, true, func(e *runText) bool {
			for proc, rest := range e.calls() {
				if !proc.isSystem() {
					continue
				}
				c := ExecutedCall{Name: proc.text}
				if args, _ := parseArguments(nil, rest); len(args) > 0 && args[0].value.kind == tokNumber && !args[0].minus {
					t := &args[0].value
					at := e.offset(t)
					if from := e.batchOffset(at); from >= 0 && e.batchOffset(at+len(t.text)-2) == from+len(t.text)-2 {
						c.From, c.To = from, from+len(t.text)
					}
				}
				if !yield(c) {
					return false
				}
			}
			return true
		})
	}
}
