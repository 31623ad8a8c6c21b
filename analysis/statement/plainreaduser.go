package statement

// impersonationFilter finds the clauses and statements by which a module runs as another user.
type impersonationFilter struct {
	afterExecuteAs bool
	afterAsLogin   bool
}

// step consumes a token, and reports whether it completes such a clause.
func (f *impersonationFilter) step(t *token, prev keyword) bool {
	before := *f
	f.afterExecuteAs = prev == kwExec && t.kw == kwAs
	f.afterAsLogin = prev == kwAs && isAmong(t.text, "LOGIN", "USER")
	namesPrincipal := before.afterAsLogin && t.is('=') // as in EXEC (...) AS USER = 'u'
	return t.kw == kwSetuser || before.afterExecuteAs && !t.isWord("CALLER") || namesPrincipal
}

// impersonates reports whether a complete text has such a clause outside its strings.
func impersonates(text []byte) bool {
	var f impersonationFilter
	prev := noKeyword
	for s := NewScanner(text); s.Next(); prev = s.tok.kw {
		if f.step(&s.tok, prev) {
			return true
		}
	}
	return false
}
