package tsql

import (
	"regexp"
	"strings"
)

// odbcReturn matches the "{? =" prefix of an ODBC call, which requests the return
// status. The status is sent in its own token, not in a parameter.
var odbcReturn = regexp.MustCompile(`^\s*\{\s*\?\s*=\s*`)

// prepExecRPC is sp_prepexecrpc @handle OUT, N'p', values..., with which ODBC calls
// procedures; the text may be N'{call p(?, ?)}' too.
func prepExecRPC(r *runner, args []procArg) (int64, error) {
	if len(args) < 2 {
		return 0, errNoArgument("sp_prepexecrpc", "@RpcCall")
	}
	call, err := parseCall(str(args[1].val))
	if err != nil {
		return 0, err
	}
	if !strings.HasPrefix(strings.TrimSpace(str(args[1].val)), "{") {
		for i := range args[2:] { // the text is only a procedure name, so all values are its arguments
			call.args = append(call.args, execArg{e: &varExpr{"@" + itoa(int64(i))}, output: args[2+i].set != nil})
		}
	}
	delete(r.s.handles, intArg(args, 0))
	h, p, err := r.newHandle("", "")
	if err != nil {
		return 0, err
	}
	p.call = call
	if err := setOutputArg(args, 0, h); err != nil {
		return 0, err
	}
	return r.callText(call, args[2:])
}

// parseCall parses {call p(?, 1)}; a marker becomes the variable @n for position n.
func parseCall(text string) (*execStmt, error) {
	text = odbcReturn.ReplaceAllString(text, "{")
	if !strings.HasPrefix(strings.TrimSpace(text), "{") {
		text = "{call " + text + "}"
	}
	var b strings.Builder
	var names []string
	quote := rune(0)
	for _, c := range text {
		switch {
		case c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case quote == 0 && c == '?':
			names = append(names, "@"+itoa(int64(len(names))))
			b.WriteString(names[len(names)-1])
			continue
		}
		b.WriteRune(c)
	}
	list, err := parseBatch(b.String(), true, names)
	if err != nil {
		return nil, err
	}
	if len(list) == 1 {
		if call, ok := list[0].(*execStmt); ok {
			return call, nil
		}
	}
	return nil, errSyntax(text)
}

// callText runs a parsed call with the values of its parameter markers.
func (r *runner) callText(call *execStmt, values []procArg) (int64, error) {
	args := make([]procArg, len(call.args))
	next := 0
	for i, a := range call.args {
		args[i] = procArg{name: a.name, output: a.output, deflt: a.deflt}
		if v, ok := a.e.(*varExpr); ok && v.name == "@"+itoa(int64(next)) {
			if next >= len(values) {
				return 0, errNoArgument(call.proc.name, v.name)
			}
			args[i] = values[next]
			args[i].name = a.name
			next++
			continue
		}
		if a.deflt {
			continue
		}
		var err error
		if args[i].val, args[i].t, err = r.eval(a.e, false); err != nil {
			return 0, err
		}
	}
	return r.call(call.proc, args)
}
