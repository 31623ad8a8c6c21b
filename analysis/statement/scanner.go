package statement

// Scanner iterates over the tokens of a complete T-SQL text, for callers that
// look for only a few statements. It skips comments. A string or quoted name
// is one token.
type Scanner struct {
	lex lexer
	tok token
}

// NewScanner returns a Scanner of text in UTF-16LE.
func NewScanner(text []byte) Scanner { return Scanner{lex: newLexer(text)} }

// Next reads the next token. It returns false at the end of the text.
func (s *Scanner) Next() bool {
	s.lex.next(&s.tok)
	return s.tok.kind != tokEnd
}

// Word returns the token if it is a bare word, a keyword or a number, else nil.
func (s *Scanner) Word() []byte {
	if s.tok.kind == tokWord || s.tok.kind == tokNumber {
		return s.tok.text
	}
	return nil
}

// IsWord reports whether the token is the given bare word, ignoring case.
func (s *Scanner) IsWord(upper string) bool {
	return s.tok.kind == tokWord && equalsWord(s.tok.text, upper)
}

// Quoted returns the content of a string token, with its quotes still doubled,
// and its offset in the text. It returns nil for other tokens.
func (s *Scanner) Quoted() (inside []byte, at int) {
	if s.tok.kind != tokString || s.tok.incomplete {
		return nil, 0
	}
	return s.tok.text, s.lex.pos - 2 - len(s.tok.text)
}

// Name returns the token without its quotes if it is a name, else nil.
func (s *Scanner) Name() []byte {
	if s.tok.isName() {
		return s.tok.text
	}
	return nil
}

// Is reports whether the token is this punctuation mark.
func (s *Scanner) Is(mark byte) bool { return s.tok.is(mark) }

// At returns the offset just after the token.
func (s *Scanner) At() int { return s.lex.pos }

// Clear reports whether the text so far is unambiguous, and every string, name
// and comment is terminated.
func (s *Scanner) Clear() bool { return s.lex.isClear() }
