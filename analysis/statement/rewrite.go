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

// replaceInLiteral rewrites the dynamic SQL in a string that ends at the given offset, unless rewrite returns nil.
func (w *rewriter) replaceInLiteral(t *token, end int, rewrite func(sql []byte) []byte) {
	const quoteBytes = 2
	if sql := rewrite(replaceUnits(t.text, `''`, `'`)); sql != nil {
		w.replace(end-quoteBytes-len(t.text), end-quoteBytes, replaceUnits(sql, `'`, `''`))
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
