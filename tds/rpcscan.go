package tds

import "fmt"

// RPCScan is like RPCHeader, but leaves the procedure's name undecoded, so that reading
// it allocates nothing.
type RPCScan struct {
	ProcID    ProcID
	Name      []byte // UTF-16LE, aliases the input; nil when ProcID is set
	Options   uint16
	OptionsAt int // offset of the option flags' two bytes
	Size      int // encoded size in bytes
}

// ScanRPC reads the header of an RPC request. b must begin after ALL_HEADERS or
// after a batch separator.
func ScanRPC(b []byte) (RPCScan, error) {
	c := cursor{b: b}
	var r RPCScan
	if n := c.u16(); n == 0xFFFF {
		r.ProcID = ProcID(c.u16())
	} else {
		r.Name = c.take(2 * int(n))
	}
	r.OptionsAt = len(b) - len(c.b)
	r.Options = c.u16()
	if c.err != nil {
		return r, fmt.Errorf("RPC: %w", c.err)
	}
	r.Size = len(b) - len(c.b)
	return r, nil
}

// ParamScan is one parameter of an RPC request, located but not decoded.
type ParamScan struct {
	Name    []byte // UTF-16LE with its '@', aliases the input; empty for a positional parameter
	Status  byte
	Type    TypeInfo // Type.Name is not decoded
	ValueAt int      // offset of the value, including any length prefix
	Size    int      // size of the whole parameter in bytes; 0 while its value is incomplete
}

// ScanParam finds the name, type and value of the RPC parameter at the start of b. The caller must
// first rule out a separator with IsRPCSeparator.
//
// If b ends inside the parameter, ScanParam returns the fields read so far and an error that wraps
// ErrShort. A ValueAt above 0 then means that only the value is incomplete.
//
// For an encrypted parameter, Size excludes the cipher information after the value. ScanParam
// allocates only for table-valued parameters.
func ScanParam(b []byte) (ParamScan, error) {
	var p ParamScan
	err := p.scan(b)
	return p, err
}

func (p *ParamScan) scan(b []byte) error {
	c := cursor{b: b, skipText: true}
	p.ValueAt, p.Size = 0, 0
	if err := c.paramHead(p); err != nil {
		return err
	}
	p.ValueAt = len(b) - len(c.b)
	c.skipValue(&p.Type, true)
	if c.err != nil {
		return fmt.Errorf("value of type 0x%02x: %w", byte(p.Type.ID), c.err)
	}
	p.Size = len(b) - len(c.b)
	return nil
}
