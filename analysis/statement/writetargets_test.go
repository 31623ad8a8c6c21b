package statement

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// writeTargets counts the writes of a text, and of the literals that it executes, by their targets. It
// is the oracle of FuzzFootprint, so it shares only the lexer with the analysis. The hints MERGE JOIN and
// MERGE UNION count as writes to variables, because they too have the effect Writes.
func writeTargets(text []byte) (variables, others int) {
	var toks []token
	for s := NewScanner(text); s.Next(); {
		toks = append(toks, s.tok)
	}
	is := func(i int, words ...string) bool {
		return i >= 0 && i < len(toks) && toks[i].isWord(words...)
	}
	for i, t := range toks {
		switch {
		case t.isText() && isExecuted(toks[:i]):
			v, o := writeTargets(tds.AppendUTF16(nil, t.value()))
			variables += v
			others += o
		case !is(i, "INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "INTO"):
		case is(i-1, "THEN") && is(i, "INSERT", "UPDATE", "DELETE"): // an action of MERGE
		case is(i, "MERGE") && is(i+1, "JOIN", "UNION"), targetsVariable(toks[i+1:]):
			variables++
		default:
			others++
		}
	}
	return variables, others
}

// isExecuted reports whether the literal after these tokens is the text of EXEC (...) or sp_executesql.
func isExecuted(before []token) bool {
	n := len(before)
	if n > 2 && before[n-1].is('=') && before[n-2].kind == tokVar {
		n -= 2
	}
	return n > 1 && before[n-2].kw == kwExec && (before[n-1].is('(') || before[n-1].isWord("SP_EXECUTESQL"))
}

// targetsVariable reports whether the tokens after a write's first word name a table variable, or its alias.
func targetsVariable(toks []token) bool {
	for len(toks) > 0 && toks[0].isWord("TOP", "PERCENT", "INTO", "FROM") {
		last := 0
		if toks[0].isWord("TOP") {
			last = max(slices.IndexFunc(toks, func(t token) bool { return t.is(')') }), 0)
		}
		toks = toks[last+1:]
	}
	isVariable := func(t token) bool { return t.kind == tokVar && !t.hasPrefix("@@") }
	switch {
	case len(toks) == 0, len(toks) > 1 && toks[1].is('.'):
		return false
	case isVariable(toks[0]):
		return true
	}
	toks = slices.DeleteFunc(slices.Clone(toks), func(t token) bool { return t.kw == kwAs })
	for i := 3; i < len(toks) && !toks[i].is(';'); i++ {
		isSource := toks[i-2].isWord("FROM") || toks[i-2].isWord("JOIN") || toks[i-2].is(',')
		if isSource && isVariable(toks[i-1]) && toks[i].isName() && toks[i].value() == toks[0].value() {
			return true
		}
	}
	return false
}

// variableWrites tells for each text whether it writes only to table variables.
var variableWrites = map[string]bool{
	"DECLARE @t TABLE (a int) INSERT INTO @t SELECT a FROM t":             true,
	"DECLARE @t TABLE (a int) UPDATE TOP (1) x SET a = 1 FROM t, @t AS x": true,
	"DELETE FROM @t OUTPUT deleted.a INTO @u WHERE b = 'DELETE t'":        true,
	"MERGE @t x USING t ON 1 = 1 WHEN MATCHED THEN DELETE;":               true,
	"EXEC ('DELETE @t') EXEC sp_executesql N'DELETE @t'":                  true,
	"UPDATE t SET a = @a":               false,
	"INSERT t SELECT a FROM @t":         false,
	"DELETE @t DELETE [@t]":             false,
	"DELETE @t OUTPUT deleted.a INTO t": false,
	"DECLARE @t TABLE (a int) DELETE t FROM t INNER MERGE JOIN @t x ON 1 = 1":          false,
	"DELETE @t EXEC sp_executesql @stmt = N'DELETE t WHERE a = @a', N'@a int', @a = 1": false,
}

func TestWriteTargets(t *testing.T) {
	for text, want := range variableWrites {
		if variables, others := writeTargets(u16(text)); (variables > 0 && others == 0) != want {
			t.Errorf("%s: %d variables and %d other targets", text, variables, others)
		}
	}
}
