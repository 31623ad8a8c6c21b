package statement

// randSeed tracks the argument of RAND. A seed determines what later calls of
// RAND() in the session return, unless the seed itself is random.
type randSeed struct {
	seedParen int  // parenthesis depth of RAND's argument; 0 outside a RAND call
	seeded    bool // RAND has an argument
	random    bool // the argument calls NEWID or CRYPT_GEN_RANDOM
}

// handleSeedToken handles a token that follows "RAND(". It is called before r.paren is updated
// for that token.
func (r *reader) handleSeedToken(t *token) {
	if !t.is(')') || r.paren > r.seedParen {
		r.seeded = true
		r.random = r.random || t.kind == tokWord && (equalsWord(t.text, "NEWID") || equalsWord(t.text, "CRYPT_GEN_RANDOM"))
		return
	}
	r.endSeed()
}

func (r *reader) endSeed() {
	if r.seeded && !r.random {
		r.addEvent(event{kind: pinMade, reason: RandSeed})
	}
	r.randSeed = randSeed{}
}
