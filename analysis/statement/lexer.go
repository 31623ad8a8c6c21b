package statement

import "bytes"

// kind is the type of a token.
type kind uint8

const (
	tokEnd     kind = iota
	tokCut          // the text ends inside a token that more text may complete
	tokWord         // a bare name or keyword
	tokBracket      // [name]
	tokDouble       // "name", or a string if QUOTED_IDENTIFIER is OFF
	tokString       // 'text' or N'text'
	tokVar          // @name, @@name
	tokNumber
	tokBinary // 0x...
	tokTyped  // a value prefixed with its type; made by prefixedToken, not by the lexer
	tokPunct  // one character
)

// token is one lexeme. Its text aliases the input: a name without delimiters,
// the inside of a string with its quotes still doubled.
type token struct {
	kind       kind
	kw         keyword // set for keywords and for functions such as @@ROWCOUNT
	punct      byte    // 0 unless kind is tokPunct
	doubled    bool    // the delimiter occurs doubled inside text
	unicode    bool    // N'...'
	incomplete bool    // the text field holds only a part of the token, or nothing
	origin     origin
	starts     boundary // set by syntax
	text       []byte
}

// mode is the construct, such as a string or comment, that is still open at the end of a
// chunk of text.
type mode uint8

const (
	modeNone   mode = iota
	modeQuoted      // a string or a delimited name
	modeLine
	modeComment
	modeWord
)

// lexer splits UTF-16LE text into tokens, and accepts it in parts. Comments
// and tokens that are too long to keep are skipped incrementally (mode). Any
// other unfinished token is read again from its start when more text arrives.
type lexer struct {
	b      []byte // the input; its length is even
	pos    int
	final  bool // b is the last part of the text
	mode   mode
	closer byte // the delimiter that ends modeQuoted
	depth  int  // nesting of block comments
	// maxRetryBytes is the maximum size, in bytes, of an unfinished token that is read again when
	// more text arrives.
	maxRetryBytes int
	// skippedFrom is the offset in b of the content of a quoted token that exceeded maxRetryBytes, or 0.
	skippedFrom int
	// unterminated means that a string, name or comment has no end.
	unterminated bool
	// ambiguous means that servers may read some of the text in different ways.
	ambiguous bool
	// unlisted means that the latest token is a word that begins with a letter, and is not among frequentLookups.
	unlisted bool
}

// newLexer returns a lexer for a whole text.
func newLexer(text []byte) lexer { return lexer{b: text[:len(text)&^1], final: true} }

// isClear is Scanner.Clear.
func (l *lexer) isClear() bool { return !l.unterminated && !l.ambiguous }

// next reads a token. On tokCut, pos is the offset from which to read it again.
func (l *lexer) next(t *token) {
	*t = token{}
	l.unlisted = false
	if l.mode != modeNone && !l.resume(t) {
		return
	}
	b, i := l.b, l.pos
	for i+1 < len(b) {
		c := b[i]
		if b[i+1] != 0 || c >= 0x80 {
			if !isWideNameChar(utf16At(b, i)) {
				i += 2
				continue
			}
			l.pos = i
			l.word(t)
			return
		}
		switch classes[c] {
		case classSpace:
			i += 2
		case classLetter:
			l.pos = i
			if (c == 'N' || c == 'n') && asciiAt(b, i+2) == '\'' {
				l.quoted(t, i+2)
				t.unicode = true
				return
			}
			l.word(t)
			return
		case classDigit:
			l.pos = i
			l.readNumber(t)
			return
		case classSign:
			l.pos = i
			if c == '$' && classes[asciiAt(b, i+2)] == classDigit {
				l.pos += 2
				l.readNumber(t)
				t.origin = fromMoney
				return
			}
			l.word(t)
			if c == '@' && t.kind == tokWord {
				t.kind = tokVar
			}
			return
		default:
			l.pos = i
			if !l.punct(t, c) {
				return
			}
			if l.mode != modeNone && !l.resume(t) {
				return
			}
			i = l.pos
		}
	}
	l.pos = i
	t.kind = tokEnd
}

// punct reads a token that begins with a punctuation mark. It returns true after the start
// of a comment.
func (l *lexer) punct(t *token, c byte) bool {
	b, i := l.b, l.pos
	switch c {
	case '\'', '"', '[':
		l.quoted(t, i)
		return false
	case '-', '/', '.':
		if i+3 >= len(b) {
			if !l.final {
				t.kind = tokCut
				return false
			}
			break
		}
		n := b[i+2]
		switch {
		case b[i+3] != 0:
		case c == '-' && n == '-':
			l.pos, l.mode = i+4, modeLine
			return true
		case c == '/' && n == '*':
			l.pos = i + 4
			l.mode = modeComment
			l.depth = 1
			return true
		case c == '.' && n < 0x80 && classes[n] == classDigit:
			l.readNumber(t)
			return false
		}
	}
	t.kind, t.punct = tokPunct, c
	l.pos = i + 2
	return false
}

// quoted reads a string or a delimited name whose opening mark is at i.
func (l *lexer) quoted(t *token, i int) {
	k, end := tokString, l.b[i]
	switch end {
	case '"':
		k = tokDouble
	case '[':
		k = tokBracket
		end = ']'
	}
	start := i + 2
	stop, after, doubled := findClosingDelimiter(l.b, start, end, l.final)
	if after < 0 {
		if !l.final && len(l.b)-l.pos <= l.maxRetryBytes {
			t.kind = tokCut
			return
		}
		// Return the token now, without its text. The rest is skipped when it
		// arrives.
		l.pos = stop
		if l.final {
			l.unterminated = true
		} else {
			l.mode = modeQuoted
			l.closer = end
			l.skippedFrom = start
		}
		t.kind, t.incomplete = k, true
		return
	}
	t.kind = k
	t.text = l.b[start:stop]
	t.doubled = doubled
	l.pos = after
}

// findClosingDelimiter searches b from offset i for the quote or bracket that ends a string or name.
// The delimiter is at b[stop:after]. If it is not found, after is -1, and the search must resume at
// stop when more text arrives. The last result reports whether an escaped (doubled) delimiter was
// skipped.
func findClosingDelimiter(b []byte, i int, end byte, final bool) (stop, after int, doubled bool) {
	for i < len(b) {
		n := bytes.IndexByte(b[i:], end)
		if n < 0 {
			return len(b), -1, doubled
		}
		i += n
		if i&1 != 0 || b[i+1] != 0 { // not an aligned ASCII character
			i++
			continue
		}
		if i+3 >= len(b) {
			if final {
				return i, i + 2, doubled
			}
			return i, -1, doubled // the next part may start with a second delimiter, which escapes this one
		}
		if b[i+2] != end || b[i+3] != 0 {
			return i, i + 2, doubled
		}
		doubled = true
		i += 4
	}
	return len(b), -1, doubled
}

// resume skips the rest of the construct that l.mode names. It returns false
// if the text ends first, and t is then tokEnd or tokCut.
func (l *lexer) resume(t *token) bool {
	switch l.mode {
	case modeLine:
		return l.skipLineComment()
	case modeComment:
		return l.skipBlockComment(t)
	case modeWord:
		for l.pos+1 < len(l.b) && partOfName(l.b, l.pos) {
			l.pos += 2
		}
		if l.pos+1 >= len(l.b) && !l.final {
			t.kind = tokEnd
			return false
		}
	default:
		stop, after, _ := findClosingDelimiter(l.b, l.pos, l.closer, l.final)
		if after < 0 {
			l.pos = stop
			t.kind = tokCut
			if l.final {
				l.unterminated = true
				l.mode = modeNone
				t.kind = tokEnd
			}
			return false
		}
		l.pos = after
	}
	l.mode = modeNone
	return true
}

func partOfName(b []byte, i int) bool {
	if b[i+1] != 0 || b[i] >= 0x80 {
		return isWideNameChar(utf16At(b, i))
	}
	return upper[b[i]] != 0
}

// skipLineComment skips the rest of a line comment, which ends at a carriage return or a line feed.
func (l *lexer) skipLineComment() bool {
	b := l.b
	for i := l.pos; i+1 < len(b); i += 2 {
		if b[i+1] == 0 && (b[i] == '\r' || b[i] == '\n') {
			l.pos = i + 2
			l.mode = modeNone
			return true
		}
	}
	l.pos = len(b)
	if l.final {
		l.mode = modeNone
	}
	return false
}

// skipBlockComment skips the rest of a block comment. Such comments nest.
func (l *lexer) skipBlockComment(t *token) bool {
	b := l.b
	i := l.pos
	for i+1 < len(b) {
		c := b[i]
		if b[i+1] != 0 || c != '*' && c != '/' {
			i += 2
			continue
		}
		if i+3 >= len(b) {
			break
		}
		n := b[i+2]
		switch {
		case b[i+3] != 0:
			i += 2
		case c == '*' && n == '/':
			i += 4
			if l.depth--; l.depth == 0 {
				l.pos, l.mode = i, modeNone
				return true
			}
		case c == '/' && n == '*':
			i += 4
			l.depth++
		default:
			i += 2
		}
	}
	l.pos = i
	if l.final {
		l.pos = len(b)
		l.unterminated = true
		l.mode = modeNone
		return false
	}
	t.kind = tokCut
	return false
}

func isASCIILetter(c byte) bool { return upper[c]-'A' <= 'Z'-'A' }

// word reads a name, a keyword or a variable.
func (l *lexer) word(t *token) {
	b, i := l.b, l.pos
	start := i
	var key wordKey
	plain := true
	for i+1 < len(b) {
		c := b[i]
		if b[i+1] != 0 || c >= 0x80 {
			if !isWideNameChar(utf16At(b, i)) {
				break
			}
			plain = false
			i += 2
			continue
		}
		u := upper[c]
		if u == 0 {
			break
		}
		key = key.with(u)
		i += 2
	}
	if i+1 >= len(b) && !l.final {
		if i-start <= l.maxRetryBytes {
			t.kind = tokCut
			return
		}
		l.mode = modeWord
		t.incomplete = true
		plain = false
	}
	l.pos = i
	t.kind, t.text = tokWord, b[start:i]
	if plain {
		t.kw = lookup(key, t.text)
		l.unlisted = isASCIILetter(b[start]) && !frequentLookups[key.hash()]
	}
}
