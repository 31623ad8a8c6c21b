package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// A named OUTPUT argument of sp_executesql has the values that the executed text assigns to its parameter.
// SqlBulkCopy builds a list of quoted column names in this way, and then executes that list.

// maxOutputBytes limits the total length of the texts that are built and read for the OUTPUT arguments of one text.
const maxOutputBytes = 32 << 10

// outputArgument is "@parameter = @variable OUTPUT" in a call of sp_executesql.
type outputArgument struct {
	text      []part
	parameter string
	variable  int // the caller's variable
	result    int // the parameter inside the executed text
}

// noteOutputs records the OUTPUT arguments of a call. toks starts after the word EXEC.
func (t *tracer) noteOutputs(toks []token) {
	text := executeSQLText(toks)
	for i := 1; i < len(toks); i++ {
		if !isOutput(&toks[i]) || toks[i-1].kind != tokVar {
			continue
		}
		id := t.variable(&toks[i-1])
		if text == nil || text[0].incomplete || i < 3 || assignmentPrefixLen(toks[i-3:]) != 2 {
			t.variables[id].mayBeExternal = true
			continue
		}
		o := outputArgument{parameter: strings.ToUpper(toks[i-3].value()), variable: id}
		if text[0].kind == tokString {
			o.text = []part{{text: text[0].value(), literal: true}}
		} else {
			o.text = t.expression(text)
		}
		o.result = t.newAnonymousVariable([]part{{variable: t.read(id)}})
		t.assign(id, []part{{variable: o.result}}, false)
		t.outputs = append(t.outputs, o)
	}
}

// traceOutputs gives the OUTPUT arguments their values. It runs after the last statement, when all texts are known.
func (t *tracer) traceOutputs() {
	if t.overLimit {
		return
	}
	// A result may be part of another call's text, so it is unknown until all texts have been built.
	for _, o := range t.outputs {
		t.variables[o.result].mayBeExternal = true
	}
	b := textBuilder{variables: t.variables, budget: maxOutputBytes}
	texts := make([][]string, len(t.outputs))
	for i, o := range t.outputs {
		texts[i] = b.texts(o.text, 0)
	}
	for i, o := range t.outputs {
		known := texts[i] != nil
		for _, text := range texts[i] {
			known = known && t.traceOutput(o, text)
		}
		if known {
			t.variables[o.result].mayBeExternal = false
		} else {
			t.variables[o.variable].mayBeExternal = true
		}
	}
}

// traceOutput adds the values that one executed text leaves in o's parameter. It returns false if they are unknown.
func (t *tracer) traceOutput(o outputArgument, text string) bool {
	log := logVariables(tds.AppendUTF16(nil, text))
	log.begin(noKeyword)
	if log.full || slices.ContainsFunc(log.statements, func(s loggedStatement) bool { return s.kind == kwExec }) {
		return false
	}
	named, declaration, first := t.named, t.declaration, len(t.variables)
	parameter := t.newAnonymousVariable(slices.Clone(t.variables[o.result].values[0]))
	t.named, t.declaration = map[string]int{o.parameter: parameter}, nil
	t.readStatements(log)
	t.named, t.declaration = named, declaration

	for i := first; i < len(t.variables); i++ {
		if v := &t.variables[i]; v.parameter != "" { // another parameter of the executed text, whose argument is not traced
			v.parameter, v.mayBeExternal = "", true
		}
	}
	result := &t.variables[o.result]
	result.values = append(result.values, []part{{variable: parameter}})
	return true
}

// textBuilder lists the texts that a value may be, if it is made only of literals.
type textBuilder struct {
	variables []variable
	budget    int // remaining bytes
}

// texts returns nil if any of the texts is unknown.
func (b *textBuilder) texts(value []part, depth int) []string {
	texts := []string{""}
	for _, p := range value {
		var longer []string
		for _, end := range b.textsOfPart(p, depth) {
			for _, start := range texts {
				if b.budget -= len(start) + len(end) + 1; b.budget < 0 {
					return nil
				}
				longer = append(longer, start+end)
			}
		}
		if texts = longer; texts == nil {
			return nil
		}
	}
	return texts
}

func (b *textBuilder) textsOfPart(p part, depth int) (texts []string) {
	if p.literal {
		if hasPlaceholder(p.text) {
			return nil
		}
		return []string{p.text}
	}
	v := &b.variables[p.variable]
	isUnknown, isChanged := v.mayBeExternal || v.parameter != "", v.escapedFor != 0 || len(v.replaced) > 0
	if isUnknown || isChanged || depth >= maxNesting {
		return nil
	}
	for _, value := range v.values {
		more := b.texts(value, depth+1)
		if more == nil {
			return nil
		}
		texts = append(texts, more...)
	}
	return texts
}
