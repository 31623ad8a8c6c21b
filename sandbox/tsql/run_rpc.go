package tsql

import (
	"context"
	"errors"
	"slices"
)

// Execute runs a procedure for an RPC: output parameters are reported by their position
// in params. The last Done belongs to the procedure's last statement; no event marks
// the end of the call.
func (s *Session) Execute(ctx context.Context, name string, params []Param, sink Sink) error {
	return s.request(ctx, sink, func(r *runner) error {
		r.f = &frame{s: s, vars: map[string]*localVar{}}
		r.rpc, r.calls = true, 1
		args := make([]procArg, len(params))
		type result struct {
			at int
			p  Param
		}
		var results []result
		for i, p := range params {
			if rows, ok := p.Value.(*Table); ok {
				args[i] = procArg{name: p.Name, rows: rows}
				continue
			}
			t, err := typeOf(p.Type)
			if err != nil {
				return errf(8009, "The incoming tabular data stream (TDS) remote procedure call (RPC) protocol stream is incorrect. Parameter %d (\"%s\"): data type 0x%02X is unknown.", i+1, p.Name, byte(p.Type.ID))
			}
			args[i] = procArg{name: p.Name, t: t, val: p.Value, output: p.Output}
			if p.Output {
				args[i].set = func(v Value, vt typ) error {
					results = append(results, result{i, Param{Name: p.Name, Type: vt.info(), Value: v, Output: true}})
					return nil
				}
			}
		}
		n, err := splitName(name)
		if err != nil {
			n = tableName{name: name}
		}
		status, err := r.call(n, args)
		var se *sqlError
		if errors.As(err, &se) { // the call itself failed, not a statement in it
			ended := *se
			ended.ends = endsBatch
			if err = r.handleError(&ended, cmdExecute); errors.Is(err, errScopeEnd) && status != 0 {
				err = nil
			}
		}
		if err != nil {
			return err
		}
		sink.ReturnStatus(int32(status))
		slices.SortStableFunc(results, func(a, b result) int { return a.at - b.at })
		for _, res := range results {
			sink.ReturnValue(res.at, res.p)
		}
		return nil
	})
}
