package statement

import (
	"strconv"
	"strings"
)

// The server converts each parameter of sp_executesql from its wire type to its declared
// type. That conversion may round, truncate or pad the value.

// afterParameter returns a lexer for what follows a parameter's name in a declaration. That is nothing if it is missing.
func afterParameter(declaration []byte, name string) lexer {
	s := NewScanner(declaration)
	for s.Next() && !s.tok.isVariable(name) {
	}
	return s.lex
}

// declaredType returns the type of a parameter in a declaration such as
// @a int, @b decimal(5, 2) OUTPUT, in lower case and without spaces; "" if it has none.
func declaredType(declaration []byte, name string) string {
	l := afterParameter(declaration, name)
	var t token
	l.next(&t)
	if t.kw == kwAs {
		l.next(&t)
	}
	if !t.isName() {
		return ""
	}
	typ := t.value()
	l.next(&t)
	switch {
	case t.is('('):
		for ; t.kind > tokCut && !t.is(')'); l.next(&t) {
			if t.kind == tokPunct {
				typ += string(rune(t.punct))
			} else {
				typ += t.value()
			}
		}
		typ += ")"
	case t.is('.'):
		return "" // a user-defined type
	}
	switch typ = strings.ToLower(typ); typ {
	case "sysname":
		return "nvarchar(128)"
	case "time", "datetime2", "datetimeoffset":
		return typ + "(7)"
	}
	return typ
}

// convertTo converts a parameter's value to a declared type. It returns the zero
// token if the conversion may change the value.
func (t token) convertTo(typ string) token {
	base, length, _ := strings.Cut(strings.TrimSuffix(typ, ")"), "(")
	holds := func(n int, varying, fixed string) bool {
		size, err := strconv.Atoi(length)
		switch {
		case t.origin == fromUnpadded:
			return false
		case base == varying:
			t.origin = fromValue
			return length == "max" || err == nil && n <= size
		}
		t.origin = fromFixed
		return base == fixed && err == nil && n == size
	}
	same := false
	switch {
	case t.kw == kwNull, typ == "sql_variant":
		same = true
	case t.kind == tokNumber:
		same = typ == "int"
	case t.kind == tokTyped:
		same = strings.HasPrefix(t.value(), typ+" ")
	case t.kind == tokBinary:
		same = holds(t.binarySize(), "varbinary", "binary")
	case t.kind == tokString && strings.HasPrefix(base, "n"):
		same = holds(len(t.text)/2, "nvarchar", "nchar")
		t.unicode = true
	case t.kind == tokString:
		same = holds(len(t.text)/2, "varchar", "char")
		t.unicode = false
	}
	if !same {
		return token{}
	}
	return t
}

// binarySize is the number of bytes of a binary value.
func (t *token) binarySize() int { return (len(t.text)/2 - len("0x")) / 2 }

// declaredParamName returns the name of parameter i of a declaration such as
// @a int, @b decimal(5, 2) OUTPUT.
func declaredParamName(text []byte, i int) []byte {
	begins := true
	for s := newSyntax(text); s.next(); {
		if begins && i == 0 && s.tok.kind == tokVar {
			return s.tok.text
		}
		begins = s.tok.is(',') && s.depth == 0
		if begins {
			i--
		}
	}
	return nil
}

// declaredPosition returns the position of a parameter in a declaration. It returns -1 if the
// parameter is missing, or if another one differs from it only in case.
func declaredPosition(declaration []byte, name string) int {
	position, n := -1, 0
	for s := NewScanner(declaration); s.Next(); {
		if s.tok.isVariable(name) {
			if position >= 0 {
				return -1
			}
			position = n
		}
		if s.tok.kind == tokVar {
			n++
		}
	}
	return position
}
