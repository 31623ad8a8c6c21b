package prepared

import "sluice.internal/sluice.git/tds"

// collectText takes a part of a streamed parameter. It assembles the declaration and the text of a
// statement that the call prepares, so that their size does not decide whether the client is pinned.
func (c *Call) collectText(w *tds.RPCWalker) {
	roles := rolesOf(c.Proc)
	if !isPrepare(c.Proc) || w.Index >= len(roles) || c.tooLong || c.hasUnusualParam {
		return
	}
	text := &c.Stmt
	if roles[w.Index] == roleParams {
		text = &c.Params
	}
	if statementSize(c.Params, c.Stmt)+len(w.Value) > maxUntranslatedBytes {
		c.tooLong = true
		*text = Text{}
		return
	}
	text.UTF16 = append(text.UTF16, w.Value...)
	text.Present = w.Last
	text.Null = w.Null
}

// beginStreamedParam checks a parameter whose value follows in parts. Of the leading parameters,
// only Unicode texts can be that long.
func (c *Call) beginStreamedParam(w *tds.RPCWalker) {
	roles := rolesOf(c.Proc)
	if !isPrepare(c.Proc) || w.Index >= len(roles) {
		return
	}
	role := roles[w.Index]
	unicode := w.Param.Type.ID == tds.TypeNVarChar || w.Param.Type.ID == tds.TypeNText
	if role != roleParams && role != roleStmt || !unicode || !role.acceptsName(w.Param.Name) {
		c.hasUnusualParam = true
	}
}
