package tds

// LongValue returns the data of a long RPC parameter, without its length fields. t must be a type
// that RPCWalker may stream: text, ntext, image or a PLP type such as varchar(max). b must hold the
// whole encoded value. The result aliases b, unless the value has several chunks, which are joined
// in a new slice.
func LongValue(t TypeInfo, b []byte) (value []byte, null bool) {
	c := cursor{b: b}
	if t.PLP() {
		return c.plpText()
	}
	return c.longText()
}

// TextParam returns the UTF-16LE bytes of an NVARCHAR, NCHAR or NTEXT value of
// an RPC parameter. b must begin with the value. The bytes alias b, unless a PLP
// value has several chunks, which are joined in a new slice. null says that the
// value is NULL. ok is false for other types and if b ends too soon.
func TextParam(t TypeInfo, b []byte) (text []byte, null, ok bool) {
	c := cursor{b: b}
	switch {
	case t.ID != TypeNVarChar && t.ID != TypeNChar && t.ID != TypeNText:
		return nil, false, false
	case t.PLP():
		text, null = c.plpText()
	case t.ID == TypeNText:
		text, null = c.longText()
	default:
		n := c.u16()
		if null = n == 0xFFFF; !null {
			text = c.take(int(n))
		}
	}
	if c.err != nil {
		return nil, false, false
	}
	return text, null, true
}

// longText reads a value of text, ntext or image in a request.
func (c *cursor) longText() (text []byte, null bool) {
	if n := c.u32(); n != 0xFFFFFFFF {
		return c.take(int(n)), false
	}
	return nil, true
}

// plpText reads a PLP value.
func (c *cursor) plpText() (text []byte, null bool) {
	if c.u64() == plpNull {
		return nil, true
	}
	for chunks := 0; c.err == nil; chunks++ {
		n := c.u32()
		if n == 0 {
			break
		}
		chunk := c.take(int(n))
		if chunks == 0 {
			text = chunk
			continue
		}
		text = append(text, chunk...) // copies, because the first chunk has no spare capacity
	}
	return text, false
}
