package tds

import "fmt"

// Status flags of an RPC parameter (MS-TDS 2.2.6.6) and of a RETURNVALUE.
const (
	ParamByRef     byte = 0x01 // an output parameter
	ParamDefault   byte = 0x02 // take the procedure's default
	ParamEncrypted byte = 0x08
)

// maxParamName is the maximum length of a parameter's name, in UTF-16 units. A parameter starts
// with this length as one byte. A higher byte in that position is either a separator between calls
// (see IsRPCSeparator) or invalid.
const maxParamName = 128

// ParamHeader holds the fields before the value of an RPC parameter.
type ParamHeader struct {
	Name   string // includes the leading @; empty for a positional parameter
	Status byte
	Type   TypeInfo
	Size   int // encoded size in bytes
}

// DecodeParamHeader reads the header of the parameter at the start of b. A byte
// that separates requests of a batch, such as RPCBatchFlag, is not a parameter:
// see IsRPCSeparator.
func DecodeParamHeader(b []byte) (ParamHeader, error) {
	c := cursor{b: b}
	var p ParamScan
	if err := c.paramHead(&p); err != nil {
		return ParamHeader{}, err
	}
	return ParamHeader{Name: DecodeUTF16(p.Name), Status: p.Status, Type: p.Type, Size: len(b) - len(c.b)}, nil
}

// paramHead reads the fields before the value of a parameter.
func (c *cursor) paramHead(p *ParamScan) error {
	n := int(c.u8())
	if n > maxParamName {
		return fmt.Errorf("tds: parameter name of %d characters", n)
	}
	p.Name, p.Status = c.take(2*n), c.u8()
	if err := c.readTypeInfoInto(&p.Type, true); err != nil {
		return fmt.Errorf("parameter: %w", err)
	}
	return nil
}

// Append appends the header; the value follows.
func (p ParamHeader) Append(dst []byte) []byte {
	name := truncateUTF16(p.Name, maxParamName)
	dst = append(appendBVarchar(dst, name), p.Status)
	return p.Type.AppendRPC(dst)
}

// IsRPCSeparator reports whether b ends the current call of an RPC message. b is the byte after a
// call's header or after a parameter.
//
// Any other byte in that position is the length of the next parameter's name, which is at most 128.
// The value 128 (0x80) is a separator before TDS 7.2, and a length from 7.2 on.
func IsRPCSeparator(b byte, v Version) bool {
	return b == RPCBatchFlag || b == RPCNoExecFlag || b == RPCBatchFlag71 && !v.AtLeast(V72)
}
