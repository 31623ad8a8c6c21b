package statement

import (
	"bytes"
	"maps"

	"sluice.internal/sluice.git/tds"
)

// In an RPC, the values of a text's parameters follow the text. So the text is first analyzed without
// them, which shows whether any value matters. Only then is it analyzed again, at the end of the call.

// maxBoundText is the size of the longest text that is analyzed again, in bytes. The parameters of a
// longer one are unknown values.
const maxBoundText = 32 << 10

// keepText stores the next part of a text that may be analyzed again.
func (c *rpc) keepText(b []byte) {
	c.call.bindsText = c.call.bindsText && len(c.text)+len(b) <= maxBoundText
	if c.call.bindsText {
		c.text = append(c.text, b...)
	}
}

// applyText adds the analysis of the call's text to the verdict. If parameter values may change that
// analysis, it first saves the verdict for bindText.
func (c *rpc) applyText() {
	if c.call.bindsText && len(c.inner.params.used) > 0 {
		before := savedReader{c.outer.scopeState, c.outer.controlFlow, c.outer.readerState}
		before.moreUnread, before.callee = maps.Clone(before.moreUnread), ObjectName{Database: bytes.Clone(before.callee.Database)}
		c.call.beforeText = &before
	}
	c.applyInner()
}

// applyInner adds the inner reader's results to the verdict. Its textParameters await the call's values.
func (c *rpc) applyInner() {
	c.outer.dynamic.awaitedText = append(c.outer.dynamic.awaitedText, c.inner.dynamic.takeTextParameters()...)
	c.outer.applyInnerScope(&c.inner, c.outer.j.Lasting)
}

// beginValue prepares to store a parameter's value, if the text needs it.
func (c *rpc) beginValue(h *tds.ParamScan) {
	q, name := &c.call, h.Name
	if len(name) == 0 {
		name = declaredParamName(q.declaration, q.n-q.firstValueIndex)
	}
	if i := c.inner.params.index(tds.DecodeUTF16(name)); i >= 0 {
		c.param.arg = i
		q.args[i] = argument{name: c.inner.params.used[i].name, omitted: h.Status&tds.ParamDefault != 0, length: lengthOf(h.Type)}
	}
}

// bindText replaces the analysis of the call's text by one with its parameter values.
func (c *rpc) bindText() {
	q := &c.call
	values := append([]argument(nil), q.args[:len(c.inner.params.used)]...)
	c.outer.scopeState, c.outer.controlFlow, c.outer.readerState = q.beforeText.scopeState, q.beforeText.controlFlow, q.beforeText.readerState
	q.beforeText = nil
	c.outer.initInnerReader(&c.inner)
	c.inner.params = parameters{declaration: q.declaration, values: values}
	c.inner.analyzeWhole(c.text)
	c.applyInner()
}
