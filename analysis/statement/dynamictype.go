package statement

import (
	"slices"
	"strconv"
	"strings"
)

// A value is inert if it cannot be code, whatever it is: a number, a date, or a very short string.

const (
	// maxInertLength is the length of the longest string type that holds no code. "@@SPID" and "EXEC p" are longer.
	maxInertLength = 5
	// maxQuotedLength is the same for a variable between quotes, and suffices for a date or a time. Code would also
	// have to end the string and absorb its closing quote, as in '+HOST_ID()+' or 'EXEC audit--.
	maxQuotedLength = 12
	// maxConvertedLength is the default length of CAST and CONVERT. The types of columns and of user-defined
	// functions are not known, so a conversion of one to at most this length is read as that of a number or date.
	maxConvertedLength = 30
)

var inertTypes = strings.Fields(`bigint bit date datetime datetime2 datetimeoffset dec decimal double float int integer money numeric
	real smalldatetime smallint smallmoney time tinyint uniqueidentifier`)

// inertFunctions return a number, a date, one character, or the name of an object, user or program.
var inertFunctions = strings.Fields(`ABS APP_NAME ASCII AVG CEILING CHAR CHARINDEX CHECKSUM COL_NAME COUNT COUNT_BIG CURRENT_TIMESTAMP CURRENT_USER
	DATALENGTH DATEADD DATEDIFF DATEDIFF_BIG DATEFROMPARTS DATENAME DATEPART DATETIMEFROMPARTS DATETRUNC DAY DB_ID DB_NAME EOMONTH FLOOR FORMAT
	GETDATE GETUTCDATE HOST_ID HOST_NAME IDENT_CURRENT ISDATE ISNUMERIC LEN MONTH NCHAR NEWID OBJECT_ID OBJECT_NAME OBJECT_SCHEMA_NAME
	ORIGINAL_LOGIN PATINDEX POWER RAND ROUND ROW_NUMBER SCHEMA_ID SCHEMA_NAME SCOPE_IDENTITY SESSION_USER SIGN STR SUM SUSER_ID SUSER_NAME
	SUSER_SNAME SYSDATETIME SYSDATETIMEOFFSET SYSTEM_USER SYSUTCDATETIME TYPE_NAME UNICODE USER USER_ID USER_NAME YEAR`)

func isInertFunction(name string) bool { return slices.Contains(inertFunctions, strings.ToUpper(name)) }

// isInertType reports whether all values of a type, in the form that declaredType returns, are inert.
func isInertType(typ string) bool {
	base, _, _ := strings.Cut(typ, "(")
	return slices.Contains(inertTypes, base) || isShortString(typ, maxInertLength, 1)
}

// setType records which values a variable of the given type cannot have.
func (v *variable) setType(typ string) {
	v.inert, v.short = isInertType(typ), isShortString(typ, maxQuotedLength, 1)
}

// isShortString reports whether a type is a string of at most limit characters. A type without a length has
// the length omitted.
func isShortString(typ string, limit, omitted int) bool {
	base, length, sized := strings.Cut(strings.TrimSuffix(typ, ")"), "(")
	if base = strings.TrimPrefix(base, "n"); base != "char" && base != "varchar" {
		return false
	}
	if !sized || length == "max" {
		return !sized && omitted <= limit
	}
	n, err := strconv.Atoi(length)
	return err == nil && n <= limit
}

// typeAt returns the type at the start of toks, in the form of declaredType but with at most one length.
func typeAt(toks []token) string {
	if len(toks) > 0 && toks[0].kw == kwAs {
		toks = toks[1:]
	}
	hasMoreWords := len(toks) > 1 && (toks[1].is('.') || equalsWord(toks[1].text, "VARYING"))
	switch {
	case len(toks) == 0 || !toks[0].isName() || hasMoreWords:
		return ""
	case len(toks) > 2 && toks[1].is('('):
		return strings.ToLower(toks[0].value() + "(" + toks[2].value() + ")")
	}
	return strings.ToLower(toks[0].value())
}

// conversion returns the value of CAST or CONVERT. style is empty unless CONVERT has one.
func (t *tracer) conversion(source []token, typ string, style []token) []part {
	base, _, _ := strings.Cut(typ, "(")
	hexadecimal := len(style) == 1 && (style[0].value() == "1" || style[0].value() == "2")
	if slices.Contains(inertTypes, base) || hexadecimal {
		return []part{{variable: inertValue}}
	}
	was := t.converting
	t.converting = was || len(style) > 0 || isShortString(typ, maxConvertedLength, maxConvertedLength)
	value := t.expression(source)
	t.converting = was
	return value
}

// castType returns the type in the argument of CAST.
func castType(toks []token) string {
	for i := 0; i < len(toks); i += skipGroup(toks[i:]) {
		if toks[i].kw == kwAs {
			return typeAt(toks[i:])
		}
	}
	return ""
}
