package tds

// ODBCCall extracts the procedure's name from the call text that a client passes to sp_prepexecrpc.
// Both text and name are UTF-16LE. The text can be a bare name, as Microsoft's driver sends it, or
// an ODBC call such as {call p(?, ?)} or {? = call p(?)}.
//
// ok is false if the text has another form, or if any argument is not a "?" marker. When ok is
// true, the values in the RPC are therefore the procedure's arguments, in order.
func ODBCCall(text []byte) (name []byte, ok bool) {
	c := callText{text: text[:len(text)&^1]}
	c.skipSpace()
	if c.char() != '{' {
		return c.parseBareName()
	}
	if !c.accept('{') || c.accept('?') && !c.accept('=') {
		return nil, false
	}
	c.skipSpace()
	for _, ch := range []byte("call") {
		if c.char() != ch {
			return nil, false
		}
		c.at += 2
	}
	if !c.atSpace() {
		return nil, false
	}
	c.skipSpace()
	from := c.at
	for quote := byte(0); c.at < len(text); c.at += 2 {
		ch := c.char()
		switch {
		case quote != 0:
			if ch == quote {
				quote = 0
			}
			continue
		case ch == '[':
			quote = ']'
			continue
		case ch == '"':
			quote = ch
			continue
		case ch != '(' && ch != '}' && !c.atSpace():
			continue
		}
		break
	}
	name = text[from:min(c.at, len(c.text))]
	if c.accept('(') && !c.accept(')') {
		for more := true; more; more = c.accept(',') {
			if !c.accept('?') {
				return nil, false
			}
		}
		if !c.accept(')') {
			return nil, false
		}
	}
	ended := c.accept('}')
	c.skipSpace()
	return name, ended && len(name) > 0 && c.at >= len(c.text)
}

// parseBareName parses text that consists only of a name, whose parts may be quoted.
func (c *callText) parseBareName() (name []byte, ok bool) {
	from, quote := c.at, byte(0)
	for ; c.at < len(c.text) && (quote != 0 || !c.atSpace()); c.at += 2 {
		ch := c.char()
		switch {
		case quote != 0:
			if ch == quote {
				quote = 0
			}
		case ch == '[', ch == ']' && c.at > from: // ]] is an escaped bracket within the name
			quote = ']'
		case ch == '"':
			quote = ch
		case ch == 0, ch == '_', 'a' <= ch && ch <= 'z':
		case c.at == from, ch != '#' && ch != '$' && ch != '.' && ch != ';' && (ch < '0' || ch > '9'):
			return nil, false
		}
	}
	name = c.text[from:c.at]
	c.skipSpace()
	return name, quote == 0 && len(name) > 0 && c.at >= len(c.text)
}

// callText scans UTF-16LE text; at is the current byte offset.
type callText struct {
	text []byte
	at   int
}

// char returns the current character in lower case, or 0 at the end or if it is
// not ASCII.
func (c *callText) char() byte {
	if c.at >= len(c.text) || c.text[c.at+1] != 0 || c.text[c.at] >= 0x80 {
		return 0
	}
	if ch := c.text[c.at]; ch < 'A' || ch > 'Z' {
		return ch
	}
	return c.text[c.at] + 'a' - 'A'
}

func (c *callText) atSpace() bool {
	return c.at < len(c.text) && IsSpace(uint16(c.text[c.at])|uint16(c.text[c.at+1])<<8)
}

func (c *callText) skipSpace() {
	for c.atSpace() {
		c.at += 2
	}
}

// accept skips white space, consumes ch if it is next, and reports whether it consumed ch.
func (c *callText) accept(ch byte) bool {
	c.skipSpace()
	if c.char() != ch || ch == 0 {
		return false
	}
	c.at += 2
	return true
}
