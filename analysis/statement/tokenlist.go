package statement

import "slices"

// tokenList is all the tokens of a text.
type tokenList []token

// maxListedTokens bounds the memory of a tokenList. No text of up to 64 KiB has more tokens.
const maxListedTokens = 32 << 10

// allTokens returns a text's tokens and the offsets of their ends, or none if the text is malformed or ambiguous, or has
// more than maxListedTokens.
func allTokens(utf16 []byte) (toks tokenList, ends []int) {
	s := newSyntax(utf16)
	return s.rest()
}

// rest is allTokens for the tokens that s has not read.
func (s *syntax) rest() (toks tokenList, ends []int) {
	size := expectedTokens(s.lex.b)
	toks, ends = make(tokenList, 0, size), make([]int, 0, size)
	for s.next() {
		if len(toks) == maxListedTokens {
			return nil, nil
		}
		toks = append(toks, s.tok)
		ends = append(ends, s.lex.pos)
	}
	if !s.lex.isClear() {
		return nil, nil
	}
	return toks, ends
}

// ahead fills toks with the current token of a whole text and the next ones, which it does not place.
func (s *syntax) ahead(toks tokenList) tokenList {
	toks[0] = s.tok
	l := s.lex
	return toks[:1+len(l.fill(toks[1:]))]
}

// expectedTokens is the capacity for a text's tokens. A long text may be a single string.
func expectedTokens(utf16 []byte) int { return min(4+len(utf16)/7, 512) }

// kw returns the keyword at index i, which may be past the end.
func (toks tokenList) kw(i int) keyword {
	if i >= len(toks) {
		return noKeyword
	}
	return toks[i].kw
}

// is reports whether index i, which may be out of range, has the punctuation mark.
func (toks tokenList) is(i int, punct byte) bool { return i >= 0 && i < len(toks) && toks[i].is(punct) }

func (toks tokenList) isWholeString(i int) bool {
	return i < len(toks) && toks[i].kind == tokString && !toks[i].incomplete
}

// isAssignment reports whether "@v =" begins at index i.
func (toks tokenList) isAssignment(i int) bool {
	return i >= 0 && toks.is(i+1, '=') && toks[i].kind == tokVar
}

// hasEmptyArguments reports whether "()" follows index i.
func (toks tokenList) hasEmptyArguments(i int) bool { return toks.is(i+1, '(') && toks.is(i+2, ')') }

// enclosesLocalText reports whether the token at index i is alone in parentheses, as in EXEC (...) without AT.
func (toks tokenList) enclosesLocalText(i int) bool {
	isRemote := i+2 < len(toks) && toks[i+2].isWord("AT")
	return toks.is(i-1, '(') && toks.is(i+1, ')') && !isRemote
}

// areWords reports whether the tokens spell exactly these words, in any case.
func (toks tokenList) areWords(words ...string) bool {
	return slices.EqualFunc(toks, words, func(t token, w string) bool { return equalsWord(t.text, w) })
}

// startsStatement reports whether the statement before index i certainly ends there.
func (toks tokenList) startsStatement(i int) bool {
	return i >= len(toks) || toks[i].starts == startsYes
}

func (toks tokenList) skipSemicolons(i int) int {
	for toks.is(i, ';') {
		i++
	}
	return i
}

// isBalanced reports whether each parenthesis and CASE so far has its end.
func (s *syntax) isBalanced() bool { return !s.malformed && s.depth == 0 && s.cases == 0 }
