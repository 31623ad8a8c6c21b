package statement

import (
	"slices"
	"unsafe"

	"sluice.internal/sluice.git/tds"
)

// A verdict needs every value that a variable may have. A runText needs one text, spelled as the server will get it,
// and the places of its characters in the batch. So it uses the tracer in exact mode, which follows only
// concatenations, and gives each variable its latest value.

// dynamicTexts returns the texts that e executes.
func (e *runText) dynamicTexts() (texts []*runText) {
	var t exactTracer
	values := make([][]part, 0, 4)
	for c := range e.calls() {
		expression := c.executed()
		if len(expression) == 0 {
			continue
		}
		if !t.exact {
			t.begin(e.text)
		}
		if slices.ContainsFunc(expression, func(t token) bool { return t.kind == tokVar }) {
			t.readUpTo(c.start)
		}
		t.overLimit = false
		values = append(values, t.resolved(t.expression(expression)))
	}
	data := map[int32]bool{}
	if t.done > 0 {
		t.addLiteralsUsedAsData(data, e.toks)
	}
	for _, value := range values {
		texts = append(texts, e.join(value, data))
	}
	return texts
}

// exactTracer is a tracer in exact mode, which reads a text as far as it is needed.
type exactTracer struct {
	tracer
	stage syntax
	log   variableLog
	done  int // tokens read so far
}

func (t *exactTracer) begin(text []byte) {
	t.tracer = emptyTracer()
	t.exact = true
	t.budget = minExpansionBytes + len(text)
	t.stage.lex = newLexer(text)
}

// readUpTo reads the assignments before the token at index end, which starts a statement. It ignores
// branches, so that each assignment replaces the previous one.
func (t *exactTracer) readUpTo(end int) {
	for ; t.done < end && t.stage.next(); t.done++ {
		t.log.add(&t.stage)
	}
	t.log.begin(noKeyword)
	for _, s := range t.log.statements {
		t.overLimit = false
		toks := t.log.toks[s.from:s.to]
		if s.kind != kwExec && s.kind != kwFetch {
			t.statement(s.kind, toks)
			continue
		}
		for i := range toks {
			isAssigned := s.kind == kwFetch || i+1 < len(toks) && isOutput(&toks[i+1])
			if toks[i].kind == tokVar && isAssigned {
				t.assign(t.variableOf(&toks[i]), []part{{variable: externalValue}}, false)
			}
		}
	}
	t.log = variableLog{toks: t.log.toks[:0], statements: t.log.statements[:0]}
}

// addLiteralsUsedAsData adds the sources of the literals that reach a variable which is not only assigned and executed.
func (t *exactTracer) addLiteralsUsedAsData(data map[int32]bool, all []token) {
	t.readUpTo(len(all))
	for i := range all {
		if all[i].kind == tokVar {
			id := t.variableOf(&all[i])
			t.variables[id].traced--
		}
	}
	for i := range t.variables {
		if v := &t.variables[i]; v.traced < 0 {
			for _, p := range slices.Concat(append(v.values, v.initial)...) {
				data[p.source] = true
			}
		}
	}
}

// isExactOperand reports whether exact mode follows the operand that begins with a token.
func isExactOperand(first *token) bool {
	return first.isText() || first.kind == tokVar || first.is('(') || first.isWord("CHAR", "NCHAR", "CONCAT")
}

// resolved replaces each variable in a value by its latest value, if the tracer is in exact mode. Once the budget is
// used up, a value can be read only once, so that the work stays proportional to the text.
func (t *tracer) resolved(value []part) (flat []part) {
	if !t.exact {
		return value
	}
	for _, p := range value {
		values := t.variables[p.variable].values
		if p.literal || p.variable == externalValue || len(values) == 0 {
			flat = append(flat, p)
			continue
		}
		for _, q := range values[len(values)-1] {
			flat = append(flat, q)
			t.budget -= len(q.text) + int(unsafe.Sizeof(q))
		}
		if t.budget < 0 {
			t.assign(p.variable, []part{{variable: externalValue}}, false)
		}
	}
	return flat
}

// join concatenates the parts of a value into a text. The literals in data get no offsets in the batch.
func (e *runText) join(value []part, data map[int32]bool) *runText {
	inner := &runText{batchOffsets: []int32{}}
	for _, p := range value {
		switch {
		case p.source != 0:
			inner.appendLiteral(e, cap(e.text)-int(p.source), data[p.source])
			data[p.source] = true // it can be rewritten only once
		case p.literal:
			inner.text = tds.AppendUTF16(inner.text, p.text)
		default:
			inner.text = tds.AppendUTF16(inner.text, unknownPart)
		}
		for len(inner.batchOffsets) < len(inner.text)/2 {
			inner.batchOffsets = append(inner.batchOffsets, -1)
		}
	}
	return inner
}

// appendLiteral appends the string whose content begins at an offset of outer's text. It undoubles quotes, and removes
// line continuations.
func (e *runText) appendLiteral(outer *runText, at int, isData bool) {
	quote := outer.text[at-2]
	end, _, _ := findClosingDelimiter(outer.text, at, quote, true)
	e.text, e.batchOffsets = slices.Grow(e.text, end-at), slices.Grow(e.batchOffsets, (end-at)/2)
	for b, i := outer.text[:end], at; i < end; i += 2 {
		switch {
		case isUnit(b, i, '\\') && isUnit(b, i+2, '\n'):
			i += 2
			continue
		case isUnit(b, i, '\\') && isUnit(b, i+2, '\r') && isUnit(b, i+4, '\n'):
			i += 4
			continue
		case isUnit(b, i, quote):
			i += 2
		}
		place := -1
		if !isData {
			place = outer.batchOffset(i)
		}
		e.text, e.batchOffsets = append(e.text, b[i], b[i+1]), append(e.batchOffsets, int32(place))
	}
}
