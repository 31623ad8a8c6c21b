package statement

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// This file finds the value of the variable in a SET of an option, for the list in assignments.go.

// Limits on the searches in one text.
const (
	maxValueSearches    = 8
	maxExpressionTokens = 12
)

// optionFunctions are the expressions that return an option's value, as variableValue writes them.
var optionFunctions = map[Option]string{
	DateFirst: "@@datefirst", Language: "@@language", LockTimeout: "@@lock_timeout", TextSize: "@@textsize", ContextInfo: "context_info ( )",
}

// binaryCast matches a CAST or CONVERT of a variable to a binary type.
var binaryCast = regexp.MustCompile(`^(?:cast \( (@\S+) as|convert \() (varbinary|binary)(?: \( (\w+) \))?(?: , (@\S+))? \)$`)

// variableValue returns the expression that the text assigns to a variable, as lowercase tokens with spaces between
// them. It returns "" unless that is the variable's only assignment, and precedes every SET of option o.
func (p *optionStatements) variableValue(sc *scope, o Option, variable *token) string {
	if variable.kind != tokVar || sc.level > 0 || p.valueSearches == maxValueSearches {
		return ""
	}
	p.valueSearches++
	name, text := variable.value(), sc.lex.b[:sc.lex.pos]
	l := lexer{b: text, pos: sc.params.textStart, final: true}
	var t, before, assigned token
	for l.next(&t); t.kind > tokCut && (before.kw != kwSet || !equalsWord(t.text, optionNames[o])); l.next(&t) {
		switch {
		case t.is('=') && assigned.isVariable(name):
			if firstAssignment(text, l.pos, name) != neverAssigned {
				return ""
			}
			return readExpression(l)
		case t.kind == tokVar, t.isStarter():
			assigned = t
		}
		before = t
	}
	return ""
}

// readExpression returns the tokens up to the end of a statement or list item, or "" if they are too many.
func readExpression(l lexer) string {
	var words []string
	for s := (syntax{lex: l}); s.next(); {
		t := &s.tok
		if s.depth == 0 && (t.is(',') || t.is(';') || s.isVerb) {
			break
		}
		switch {
		case t.isText(), len(words) == maxExpressionTokens:
			return ""
		case t.kind == tokPunct:
			words = append(words, string(rune(t.punct)))
		default:
			words = append(words, t.value())
		}
	}
	return strings.ToLower(strings.Join(words, " "))
}

// castParameter returns the module's parameter that an expression casts to a binary type, and the size in bytes that
// an int has afterwards.
func castParameter(sc *scope, expression string) (p usedVariable, intSize int) {
	m := binaryCast.FindStringSubmatch(expression)
	if m == nil {
		return p, 0
	}
	intSize = 4
	if m[2] == "binary" {
		size, err := strconv.ParseUint(m[3], 10, 8)
		if err != nil {
			return p, 0
		}
		intSize = int(size)
	}
	return sc.moduleParameter(&token{kind: tokVar, text: toUTF16(m[1] + m[4])}), intSize
}

// binaryLiteral returns a value after a cast to a binary type, or "" if it is not known. intSize is 0 without a cast.
func binaryLiteral(t *token, intSize int) string {
	n, isInt := t.integer()
	switch {
	case t.kind == tokBinary:
		return t.value()
	case intSize == 0:
	case isInt:
		return fmt.Sprintf("0x%0*X", 2*intSize, n)
	case t.kind == tokString && t.unicode:
		return fmt.Sprintf("0x%X", toUTF16(t.value()))
	case t.kind == tokString && isASCII(t.value()):
		return fmt.Sprintf("0x%X", t.value())
	}
	return ""
}
