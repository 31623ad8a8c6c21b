package sandbox

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// rpcCall is one call of an RPC request.
type rpcCall struct {
	proc   string
	params []tsql.Param
}

// rpcDecoder decodes RPC requests. It keeps its slices from one request to the next:
// the result of decode is valid until the next call.
type rpcDecoder struct {
	calls  []rpcCall
	params []tsql.Param
}

var errEncrypted = errors.New("encrypted parameters are not supported by this server")

// decode reads the calls of an RPC request. b starts after ALL_HEADERS. enclaves
// means that each call has room for an enclave package. Names and values do not
// alias b.
func (d *rpcDecoder) decode(b []byte, v tds.Version, enclaves bool) ([]rpcCall, error) {
	d.calls = d.calls[:0]
	clear(d.params)
	d.params = d.params[:0]
	for len(b) > 0 {
		h, err := tds.DecodeRPCHeader(b)
		if err != nil {
			return nil, err
		}
		b = b[h.Size:]
		if enclaves {
			if b, err = skipEnclave(b); err != nil {
				return nil, err
			}
		}
		first := len(d.params)
		for len(b) > 0 && !tds.IsRPCSeparator(b[0], v) {
			if b, err = d.param(b); err != nil {
				return nil, fmt.Errorf("%s, parameter %d: %w", h.Proc(), len(d.params)-first+1, err)
			}
		}
		if len(b) > 0 {
			b = b[1:] // skip the separator, which may also follow the last call
		}
		// A later append may reallocate params, but this subslice stays valid.
		d.calls = append(d.calls, rpcCall{h.Proc(), d.params[first:len(d.params):len(d.params)]})
	}
	if len(d.calls) == 0 {
		return nil, fmt.Errorf("no call: %w", tds.ErrShort)
	}
	return d.calls, nil
}

// param reads one parameter and returns the remaining bytes.
func (d *rpcDecoder) param(b []byte) ([]byte, error) {
	h, err := tds.DecodeParamHeader(b)
	if err != nil {
		return b, err
	}
	if h.Status&tds.ParamEncrypted != 0 {
		return b, errEncrypted
	}
	r := valueReader{b: b[h.Size:]}
	p := tsql.Param{Name: h.Name, Output: h.Status&tds.ParamByRef != 0}
	p.Type, p.Value = r.value(h.Type, false)
	if r.err != nil {
		return b, r.err
	}
	d.params = append(d.params, p)
	return r.b, nil
}
