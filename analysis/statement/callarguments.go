package statement

import (
	"bytes"
	"unsafe"

	"sluice.internal/sluice.git/tds"
)

// A reader keeps the first maxTokens tokens of a statement, and an rpc the first maxArgs short values of a call. A search
// procedure has more and longer arguments, so a call with textParameters gets them all from here.

// overflow locates the tokens of an EXEC that do not fit in scope.toks.
type overflow struct {
	from, to int     // their range in the lexer's input, if the text is whole
	copies   []token // the tokens, if the text is streamed
	bytes    int     // the memory that copies needs
}

// addOverflow records a token of an EXEC that follows the first maxTokens.
func (r *reader) addOverflow(t *token) {
	o := &r.overflow
	o.to = r.lex.pos
	if r.dynamic.log == nil {
		return
	}
	if o.bytes += len(t.text) + int(unsafe.Sizeof(*t)); o.bytes <= maxArgumentBytes {
		o.copies = append(o.copies, *t)
		o.copies[len(o.copies)-1].text = bytes.Clone(t.text)
	}
}

// allArguments returns the arguments of the current EXEC. complete is false if there may be more.
func (r *reader) allArguments() (args []argument, complete bool) {
	toks, o := r.toks[min(r.firstArgToken, r.n):r.n:r.n], &r.overflow
	switch {
	case !r.truncated:
	case r.dynamic.log != nil:
		toks = append(toks, o.copies...)
	default:
		l := lexer{b: r.lex.b[:o.to], pos: o.from, final: true}
		var t token
		for l.next(&t); t.kind > tokCut; l.next(&t) {
			if !t.is('}') { // as in reader.handlePunct
				toks = append(toks, t)
			}
		}
	}
	args, complete = parseArguments(nil, toks)
	return args, complete && (!r.truncated || o.bytes <= maxArgumentBytes)
}

// rpcArguments collects the values of an RPC call that has textParameters.
type rpcArguments struct {
	list    []argument
	bytes   int
	open    bool // the last argument is a string that may get more parts
	unicode bool
}

// begin adds a parameter. value is its encoded value, unless that arrives in parts.
func (a *rpcArguments) begin(h *tds.ParamScan, value []byte) {
	a.open = false
	arg := argument{name: tds.DecodeUTF16(h.Name), omitted: h.Status&tds.ParamDefault != 0}
	if a.bytes += len(h.Name) + int(unsafe.Sizeof(arg)); a.bytes > maxArgumentBytes {
		return
	}
	p := parameter{typ: h.Type}
	switch id := h.Type.ID; {
	case p.unicode(), id == tds.TypeBigVarChar, id == tds.TypeBigChar, id == tds.TypeText:
		arg.value.kind = tokString
		a.open, a.unicode = true, p.unicode()
	case id == tds.TypeNull:
		arg.value = token{kind: tokWord, kw: kwNull}
	case id == tds.TypeTVP: // a table cannot be concatenated
		arg.omitted = true
	case h.Size > 0 && !p.isLong():
		arg.value = shortToken(h.Type, value)
	}
	a.list = append(a.list, arg)
	switch {
	case !a.open || h.Size == 0:
	case p.isLong():
		value, _ = tds.LongValue(h.Type, value)
		a.add(value)
	default:
		a.add(value[min(2, len(value)):])
	}
}

// add appends a part to the last argument. The bytes of a varchar are read as Latin-1, which agrees with every
// code page on quotes and keywords.
func (a *rpcArguments) add(part []byte) {
	if !a.open {
		return
	}
	t, size := &a.list[len(a.list)-1].value, len(part)
	if !a.unicode {
		size *= 2
	}
	if a.bytes+size > maxArgumentBytes/2 { // the other half is for the names of further arguments
		a.bytes -= len(t.text)
		t.text = nil
		t.incomplete = true
		a.open = false
		return
	}
	a.bytes += size
	if a.unicode {
		t.text = append(t.text, part...)
		return
	}
	for _, c := range part {
		t.text = append(t.text, c, 0)
	}
}

// collectArgument keeps the value in the walker's current step, if the call has textParameters.
func (c *rpc) collectArgument(w *tds.RPCWalker) {
	switch q := &c.call; {
	case w.Step == tds.RPCPart:
		q.texts.add(w.Value)
	case w.Step == tds.RPCParam && (q.proc == procUser || q.n >= q.firstValueIndex):
		q.texts.begin(&w.Param, w.Value)
	}
}

// passCollected analyzes the arguments of a call that has ended.
func (c *rpc) passCollected() {
	r, q := &c.outer, &c.call
	list, texts := r.dynamic.awaitedText, q.texts
	r.dynamic.awaitedText, q.texts = nil, rpcArguments{}
	if q.proc == procText || q.name == "sp_prepexec" {
		list = locate(list, q.declaration)
	}
	r.dynamic.passArguments(r, list, texts.list, texts.bytes <= maxArgumentBytes && !c.param.awaitsParts && !c.truncated)
}
