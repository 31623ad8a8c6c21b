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
	e.toks = newLexer(e.text).appendRest(make([]token, 0, expectedTokens(e.text)))
	if definesModule(e.toks) {
		return true
	}
	if !visit(e) {
		return false
	}
	if level+1 == maxLevels { // a more deeply nested text pins the client
		return true
	}
	for _, inner := range e.dynamicTexts() {
		if !inner.walk(level+1, visit) {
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

// batchOffset converts an offset in e.text to an offset in the batch, or -1 if there is none.
func (e *runText) batchOffset(at int) int {
	if e.batchOffsets == nil {
		return at
	}
	return int(e.batchOffsets[at/2])
}

// textCall is a call of a procedure or of dynamic SQL.
type textCall struct {
	start int     // the index of its first token in a runText
	proc  *token  // the procedure's unqualified name, or the variable that holds it; nil for EXEC (...)
	rest  []token // all tokens from its arguments on
}

// calls yields each call in the text. It skips procedures on linked servers.
func (e *runText) calls() iter.Seq[textCall] {
	return func(yield func(textCall) bool) {
		for i := range e.toks {
			toks := e.toks[i:]
			switch {
			case toks[0].kw == kwExec, toks[0].kw == kwCall && i > 0 && e.toks[i-1].kind == tokPunct:
				toks = toks[1:]
			case i > 0, toks[0].is('('):
				continue // only the first statement can call a procedure without EXEC
			}
			c, ok := parseCall(toks)
			if c.start = i; ok && !yield(c) {
				return
			}
		}
	}
}

// parseCall parses the tokens after the word EXEC. ok is false if they name nothing on this server.
func parseCall(toks []token) (c textCall, ok bool) {
	toks = toks[assignmentPrefixLen(toks):] // skip "@status ="
	switch n := parseName(toks); {
	case len(toks) == 0, n.n >= maxNameParts:
		return c, false
	case toks[0].is('('):
		return textCall{rest: toks}, true
	case toks[0].kind == tokString, toks[0].kind == tokVar:
		c = textCall{proc: &toks[0], rest: toks[1:]}
	default:
		c = textCall{proc: n.last(), rest: toks[n.size:]}
	}
	if len(c.rest) > 1 && c.rest[0].is(';') && c.rest[1].kind == tokNumber {
		c.rest = c.rest[2:] // skip the number of a grouped procedure
	}
	return c, c.proc != nil
}

func (c *textCall) isSystem() bool { return c.proc != nil && c.proc.isSystem() }

func (c *textCall) isExecuteSQL() bool {
	return c.proc != nil && equalsWord(c.proc.text, "SP_EXECUTESQL")
}

func (c *textCall) arguments() []argument {
	args, _ := parseArguments(make([]argument, 0, 8), c.rest)
	return args
}

// executed returns the expression whose value the call runs or prepares on this server, or nil.
func (c *textCall) executed() []token {
	switch {
	case c.proc == nil:
		if n := skipGroup(c.rest); n == len(c.rest) || !c.rest[n].isWord("AT") {
			return c.rest[:n]
		}
	case c.proc.kind == tokVar:
		return []token{*c.proc}
	case c.isSystem():
		if a := statementOf(c.proc.value(), c.arguments()); a != nil {
			return []token{a.value}
		}
	}
	return nil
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
			for c := range e.calls() {
				if c.isSystem() && !yield(e.describe(c)) {
					return false
				}
			}
			return true
		})
	}
}

func (e *runText) describe(c textCall) ExecutedCall {
	call := ExecutedCall{Name: c.proc.text}
	args := c.arguments()
	if len(args) == 0 || args[0].value.kind != tokNumber || args[0].minus {
		return call
	}
	at, size := args[0].value.offsetIn(e.text), len(args[0].value.text)
	if from := e.batchOffset(at); from >= 0 && e.batchOffset(at+size-2) == from+size-2 {
		call.From, call.To = from, from+size
	}
	return call
}
