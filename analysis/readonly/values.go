package readonly

// MentionsSessionState reports whether a request has SAVE TRANSACTION or @@SPID anywhere, even in a
// value. Dynamic SQL may run that value, and the inspection query detects neither a savepoint nor a use
// of @@SPID. The request may mix UTF-16 and single-byte text.
func MentionsSessionState(request []byte) bool {
	for i, c := range request {
		if c|lowerCaseBit == 's' && hasPrefixFold(request[i:], "save tran") || c == '@' && hasPrefixFold(request[i:], "@@spid") {
			return true
		}
	}
	return false
}

// lowerCaseBit is the bit in which the two cases of an ASCII letter differ.
const lowerCaseBit = 0x20

// hasPrefixFold ignores case and zero bytes. A space in words matches any white space.
func hasPrefixFold(b []byte, words string) bool {
	at := 0
	for _, c := range b {
		switch {
		case c == 0, c <= ' ' && at > 0 && words[at-1] == ' ':
			continue
		case c < ' ':
			c = ' '
		case 'A' <= c && c <= 'Z':
			c |= lowerCaseBit
		}
		if c != words[at] {
			return false
		}
		at++
		if at == len(words) {
			return true
		}
	}
	return false
}
