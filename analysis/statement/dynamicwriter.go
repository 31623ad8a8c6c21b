package statement

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// valueExpander expands the value of a variable into text.
type valueExpander struct {
	tracer       *tracer
	out          []byte
	placeholders []writtenPlaceholder
	depth        int
	gap          bool // a gap marker (the start of optional text) must be written next
}

type writtenPlaceholder struct {
	variable int
	end      int // offset in valueExpander.out at which the placeholder ends
}

func (w *valueExpander) text() string { return string(w.out) }

// inContext returns the text that has been written, in the SQL that may surround it.
func (w *valueExpander) inContext(u variableUse) string {
	if u.context == asTable {
		w.out = bytes.ReplaceAll(w.out, []byte("]"), []byte("]]"))
	}
	w.out = append(w.out, surroundings[u.context].after...)
	if u.before != textEnd && !u.context.quoted() {
		w.gap = true
		w.flushGap(u.before == anyText)
	}
	if u.at == atMiddle {
		return surroundings[u.context].before + w.text()
	}
	return w.text()
}

// expandable reports whether the variable's one value can be written in its place. The parts of an inert, short or
// escaped value cannot, because they would lose that property.
func (v *variable) expandable() bool {
	if len(v.values) != 1 || v.mayBeExternal || v.parameter != "" || v.escapedFor != 0 {
		return false
	}
	return !v.inert && !v.short || !slices.ContainsFunc(v.values[0], func(p part) bool { return !p.literal })
}

// writeVariable writes one value of a variable.
func (w *valueExpander) writeVariable(id int, value []part) {
	t := w.tracer
	t.variables[id].inlining = true
	w.depth++
	for _, p := range value {
		t.budget -= len(p.text) + 8
		switch {
		case p.literal:
			w.writeLiteral(p.text, t.variables[id].replaced)
		case p.variable == gapMarker:
			w.gap = len(w.out) > 0
		case len(t.variables[id].replaced) > 0 && len(t.variables[p.variable].replaced) == 0:
			t.variables[p.variable].replaced = t.variables[id].replaced // the replacements also apply to the variable's parts
			fallthrough
		default:
			w.writeValue(p.variable)
		}
	}
	w.depth--
	t.variables[id].inlining = false
}

// writeValue expands a variable that has exactly one value, and writes a placeholder
// otherwise.
func (w *valueExpander) writeValue(id int) {
	if v := &w.tracer.variables[id]; v.expandable() && !v.inlining && w.depth < maxNesting && w.tracer.budget > 0 {
		w.writeVariable(id, v.values[0])
		return
	}
	w.flushGap(true)
	w.writePlaceholder(id)
	w.placeholders = append(w.placeholders, writtenPlaceholder{id, len(w.out)})
}

func (w *valueExpander) writeLiteral(s string, replaced []replacement) {
	if len(replaced) > 0 {
		for {
			before, after, found := strings.Cut(s, replaced[0].pattern)
			w.writeLiteral(before, replaced[1:])
			if !found {
				return
			}
			w.writeValue(replaced[0].variable)
			s = after
		}
	}
	if s == "" {
		return
	}
	first, _ := utf8.DecodeRuneInString(s)
	w.flushGap(inWord(first))
	w.out = append(w.out, s...)
}

// flushGap writes the placeholder for gapMarker if w.gap is set, and clears w.gap. The placeholder
// marks the following text as optional. Pass true if that text may continue the last word written.
func (w *valueExpander) flushGap(joins bool) {
	if !w.gap {
		return
	}
	w.gap = false
	if !joins {
		w.out = append(w.out, ' ')
	}
	w.writePlaceholder(gapMarker)
	w.out = append(w.out, '\n') // the next text is code even if a comment was left open
}

func (w *valueExpander) writePlaceholder(id int) {
	c := rune(firstPlaceholder + id)
	if last, _ := utf8.DecodeLastRune(w.out); inWord(last) {
		c, w.out = rune(firstJoined+id), append(w.out, ' ')
	}
	w.out = append(utf8.AppendRune(w.out, c), ' ')
}

// classifyFollowing reports what follows placeholder h: possibly more of the same word, a new word, or
// nothing. The argument end is the length of the expanded value. If h is last in that value, the
// result is the argument rest, which describes what follows the whole value.
func (w *valueExpander) classifyFollowing(h writtenPlaceholder, end int, rest followingText) followingText {
	if h.end >= end {
		return rest
	}
	if next, _ := utf8.DecodeRune(w.out[h.end:]); inWord(next) {
		return anyText
	}
	return newWord
}

func inWord(c rune) bool {
	return unicode.IsLetter(c) || unicode.IsDigit(c) || strings.ContainsRune("_#@$", c) || isPlaceholder(c)
}
