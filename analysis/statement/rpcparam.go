package statement

import "sluice.internal/sluice.git/tds"

// parameter is the RPC parameter that is being read.
type parameter struct {
	typ           tds.TypeInfo
	arg           int  // index in the call's args; -1 if the parameter is ignored
	text          bool // the parameter is the SQL text
	isDeclaration bool // the parameter is the declaration list, such as "@a int, @b int"
	awaitsParts   bool // the value arrives in parts, and is not complete yet
	long          []byte
}

// beginParam starts reading the next parameter of the call.
func (c *rpc) beginParam(h *tds.ParamScan) {
	p, r := &c.param, &c.call
	p.typ = h.Type
	p.arg = -1
	p.long = p.long[:0]
	// The SQL text is found by position, whatever its name. Later parameters
	// belong to the text.
	namedText := r.textIndex >= 0 && r.n < r.firstValueIndex && isAmong(h.Name, "@STMT", "@STATEMENT")
	p.text = r.n == r.textIndex || namedText
	needsValues := r.proc > procHandle || c.outer.argumentsPending || columnsListedBy(r.name) != 0
	if i := r.n - r.firstArgIndex; i >= 0 && i < maxArgs && needsValues && !p.text {
		p.arg = i
		r.args[i].omitted, r.args[i].length = h.Status&tds.ParamDefault != 0, lengthOf(h.Type)
		if len(h.Name) > 0 {
			r.args[i].name = tds.DecodeUTF16(h.Name)
		}
	}
	waits := r.beforeText != nil
	// In sp_prepexec the declaration comes before the text; sp_execute has none.
	needsDeclaration := r.name == "sp_prepexec" || r.proc == procText && (waits || len(c.outer.dynamic.awaitedText) > 0)
	p.isDeclaration = r.n == 1 && r.firstValueIndex > 1 && !p.text && needsDeclaration
	if waits && r.n >= r.firstValueIndex {
		c.beginValue(h)
	}
	if p.text {
		c.beginText(r.proc == procText || r.name == "sp_prepexec")
	}
}

// beginText starts the analysis of a SQL text. params is true if the text runs with the
// call's parameter values.
func (c *rpc) beginText(params bool) {
	c.outer.initInnerReader(&c.inner)
	c.text = c.text[:0]
	c.call.bindsText = params
	c.call.beforeText = nil
	c.call.textAnalyzed, c.textStart = true, c.headLen
}

// runText analyzes a complete text. p is its cache entry, or nil.
func (c *rpc) runText(b []byte, p *PreparedText) {
	c.keepHead(b)
	if c.calls == 1 {
		c.inner.analyzeCached(b, p)
	} else {
		c.inner.analyzeWhole(b)
	}
	if len(c.inner.params.used) > 0 {
		c.keepText(b)
	}
	if c.call.opensCursor() {
		c.inner.lookUpCursorTriggers(b)
	}
}

// isLong reports whether values of the parameter's type may come in parts.
func (p *parameter) isLong() bool {
	return p.typ.PLP() || p.typ.ID == tds.TypeText || p.typ.ID == tds.TypeNText || p.typ.ID == tds.TypeImage
}

func (p *parameter) unicode() bool {
	return p.typ.ID == tds.TypeNVarChar || p.typ.ID == tds.TypeNChar || p.typ.ID == tds.TypeNText
}

// keepDeclaration stores a part of the parameter declaration. A declaration
// that is too long is discarded.
func (c *rpc) keepDeclaration(b []byte) {
	r := &c.call
	if len(r.declaration)+len(b) > maxDeclarationBytes {
		c.param.isDeclaration, r.declaration = false, r.declaration[:0]
		return
	}
	r.declaration = append(r.declaration, b...)
}

// handleValue handles a complete value with its length prefix.
func (c *rpc) handleValue(b []byte) {
	switch p := &c.param; {
	case p.text && !p.unicode():
		c.outer.noteUnseenCode(c.call.name)
	case p.text && (len(b) < 2 || b[0] == 0xFF && b[1] == 0xFF):
		c.inner.end()
	case p.text:
		c.runText(b[2:], nil)
	case p.isDeclaration && len(b) > 2 && p.unicode():
		c.keepDeclaration(b[2:])
	case p.arg >= 0:
		c.call.args[p.arg].value = shortToken(p.typ, b)
	}
	c.endParam()
}

// handleWholeValue handles a complete value of a long type.
func (c *rpc) handleWholeValue(b []byte, null bool) {
	if p := &c.param; p.text && p.unicode() && !null {
		c.runText(b, nil)
		c.endParam()
		return
	}
	c.handleValuePart(b)
	c.endLongValue(null)
}

// handleValuePart handles a part of a long value.
func (c *rpc) handleValuePart(b []byte) {
	switch p := &c.param; {
	case len(b) == 0:
	case p.text && p.unicode():
		c.keepHead(b)
		c.keepText(b)
		c.textParts.read(&c.inner, b)
	case p.isDeclaration:
		c.keepDeclaration(b)
	case p.arg >= 0:
		p.long = append(p.long, b[:min(len(b), max(0, maxValue+1-len(p.long)))]...)
	}
}

// endLongValue ends a long value.
func (c *rpc) endLongValue(null bool) {
	switch p := &c.param; {
	case p.text:
		c.textParts.finish(&c.inner, true)
		if !null && !p.unicode() {
			c.outer.noteUnseenCode(c.call.name)
		}
	case p.arg < 0:
	case null:
		c.call.args[p.arg].value = token{kind: tokWord, kw: kwNull}
	case len(p.long) > maxValue:
		c.call.args[p.arg].value = token{kind: tokString, incomplete: true}
	default:
		c.call.args[p.arg].value = valueToken(p.typ, p.long)
	}
	c.endParam()
}

func (c *rpc) endParam() {
	r := &c.call
	switch {
	case c.param.text && r.name == "sp_prepare":
		c.outer.reach.notePrepared(&c.outer.scope, &c.inner.v)
	case c.param.text:
		if c.param.unicode() && !c.resolvePrepExecRPC() {
			c.applyText()
		}
	case r.n == 0 && (r.name == "sp_execute" || r.name == "sp_cursorexecute") && c.outer.j.Prepared != nil:
		if p := c.outer.j.Prepared.Runs(c.calls - 1); p != nil {
			c.execute(p)
		}
	}
	r.n++
	c.param.awaitsParts = false
}
