package statement

import "bytes"

// rewriter replaces parts of a text, from left to right.
type rewriter struct {
	text, out []byte
	copied    int // the length of the text that is in out
}

func (w *rewriter) replace(from, to int, with ...[]byte) {
	w.out = append(w.out, w.text[w.copied:from]...)
	for _, part := range with {
		w.out = append(w.out, part...)
	}
	w.copied = to
}

// replaceInLiteral rewrites the dynamic SQL in a string, unless rewrite returns nil.
func (w *rewriter) replaceInLiteral(t *token, rewrite func(sql []byte) []byte) {
	if sql := rewrite(replaceUnits(t.text, `''`, `'`)); sql != nil {
		from := t.offsetIn(w.text)
		w.replace(from, from+len(t.text), replaceUnits(sql, `'`, `''`))
	}
}

// replaceInExecuted is replaceInLiteral for the whole text of an EXEC (...) or a local sp_executesql, if the current
// token begins the arguments of such a call.
func (w *rewriter) replaceInExecuted(s *syntax, rewrite func(sql []byte) []byte) {
	inParentheses := s.prev == kwExec && s.tok.is('(')
	isCall := s.nameEnded && !s.name.isRemote() && equalsWord(s.name.last(), "SP_EXECUTESQL")
	if !inParentheses && !isCall {
		return
	}
	toks, at := s.ahead(make(tokenList, 4)), 0
	if inParentheses {
		at = 1
	} else if toks.isAssignment(0) {
		at = 2
	}
	if toks.isWholeString(at) && (!inParentheses || toks.enclosesLocalText(at)) {
		w.replaceInLiteral(&toks[at], rewrite)
	}
}

// result returns the whole new text.
func (w *rewriter) result() []byte { return append(w.out, w.text[w.copied:]...) }

// changed is like result, but returns nil if nothing was replaced.
func (w *rewriter) changed() []byte {
	if w.copied == 0 {
		return nil
	}
	return w.result()
}

// replaceUnits is like strings.ReplaceAll for UTF-16. It does not decode the text, which may be invalid.
func replaceUnits(utf16 []byte, old, with string) (out []byte) {
	from, to := toUTF16(old), toUTF16(with)
	for len(utf16) >= 2 {
		if rest, found := bytes.CutPrefix(utf16, from); found {
			out, utf16 = append(out, to...), rest
		} else {
			out, utf16 = append(out, utf16[:2]...), utf16[2:]
		}
	}
	return out
}
