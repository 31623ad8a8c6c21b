package statement

// randSeed tracks the argument of RAND. A seed determines what later calls of
// RAND() in the session return, unless the seed itself is random.
type randSeed struct {
	seedParen int  // depth of the argument's parentheses; 0 outside
	seeded    bool // there is an argument
	random    bool // the argument calls NEWID or CRYPT_GEN_RANDOM
}

// seedToken reads a token after "RAND(", before the token's parenthesis is counted.
func (r *reader) seedToken(t *token) {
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
