package statement

import "bytes"

// partReader feeds a streamed text to a reader.
type partReader struct {
	carry []byte // bytes at the end of the previous parts that are not analyzed yet
}

// read analyzes the next part and does not retain it.
func (f *partReader) read(r *reader, part []byte) {
	if r.dynamic.log == nil && r.j.Code != nil {
		r.dynamic.log = &variableLog{copies: true}
	}
	b := part
	if len(f.carry) > 0 {
		f.carry = append(f.carry, part...)
		b = f.carry
	}
	r.lex.b = b[:len(b)&^1]
	r.lex.pos = 0
	r.lex.final = false
	r.longLiteral.read(r.lex.b, false)
	r.run()
	r.copyTokenTexts()
	r.beginLongLiteral()
	f.carry = append(f.carry[:0], b[r.lex.pos:]...)
	r.lex.b = nil
}

// finish analyzes the remaining bytes. If complete is false, the rest of the text
// is unavailable.
func (f *partReader) finish(r *reader, complete bool) {
	r.lex.b = f.carry[:len(f.carry)&^1]
	r.lex.pos = 0
	r.lex.final = complete
	r.longLiteral.read(r.lex.b, complete)
	r.run()
	if !complete {
		r.noteTruncated()
	}
	r.end()
	f.carry = f.carry[:0]
}

// copyTokenTexts copies the text of each token that is still needed, so that no token
// points into the input buffer.
func (r *reader) copyTokenTexts() {
	for ; r.copiedTokens < r.n; r.copiedTokens++ {
		r.toks[r.copiedTokens].text = bytes.Clone(r.toks[r.copiedTokens].text)
	}
}
