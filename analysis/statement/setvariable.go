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
func (r *reader) variableValue(o Option, variable *token) string {
	if variable.kind != tokVar || r.level > 0 || r.valueSearches == maxValueSearches {
		return ""
	}
	r.valueSearches++
	name, text := variable.value(), r.lex.b[:r.lex.pos]
	l := lexer{b: text, pos: r.params.textStart, final: true}
	var t, before, assigned token
	for l.next(&t); t.kind > tokCut && (before.kw != kwSet || !equalsWord(t.text, optionNames[o])); l.next(&t) {
		switch {
		case t.is('=') && assigned.kind == tokVar && equalFold(assigned.value(), name):
			if firstAssignment(text, l.pos, name) != neverAssigned {
				return ""
			}
			return readExpression(l)
		case t.kind == tokVar, isStatementKeyword(&t):
			assigned = t
		}
		before = t
	}
	return ""
}

func isStatementKeyword(t *token) bool { return t.kw > noKeyword && t.kw < lastStarter }

// readExpression returns the tokens up to the end of a statement or list item, or "" if they are too many.
func readExpression(l lexer) string {
	var words []string
	var t token
	for depth := 0; len(words) <= maxExpressionTokens; {
		l.next(&t)
		switch {
		case t.kind <= tokCut, depth == 0 && (t.is(',') || t.is(';') || isStatementKeyword(&t)):
			return strings.ToLower(strings.Join(words, " "))
		case t.isText():
			return ""
		case t.is('('):
			depth++
		case t.is(')'):
			depth--
		}
		if t.kind == tokPunct {
			words = append(words, string(rune(t.punct)))
		} else {
			words = append(words, t.value())
		}
	}
	return ""
}

// castParameter returns the module's parameter that an expression casts to a binary type, and the size in bytes that
// an int has afterwards.
func (r *reader) castParameter(expression string) (p usedVariable, intSize int) {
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
	return r.moduleParameter(&token{kind: tokVar, text: toUTF16(m[1] + m[4])}), intSize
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
