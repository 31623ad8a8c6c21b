package statement

// randSeed finds the calls of RAND with a seed. A seed determines what later calls of
// RAND() in the session return, unless the seed itself is random.
type randSeed struct {
	inCall bool
	depth  int  // the depth of the call's parentheses
	seeded bool // RAND has an argument
	random bool // the argument calls NEWID or CRYPT_GEN_RANDOM
}

func (p *randSeed) step(sc *scope, t *token) {
	if p.inCall || sc.prev == kwRand {
		p.stepInCall(sc, t)
	}
}

func (p *randSeed) stepInCall(sc *scope, t *token) {
	switch {
	case !p.inCall:
		p.inCall, p.depth = t.is('('), sc.depth
	case !t.is(')') || sc.depth > p.depth:
		p.seeded = true
		p.random = p.random || t.isWord("NEWID", "CRYPT_GEN_RANDOM")
	default:
		if p.seeded && !p.random {
			sc.addEvent(event{kind: pinMade, reason: RandSeed})
		}
		*p = randSeed{}
	}
}
