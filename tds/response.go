package tds

import (
	"cmp"
	"fmt"
	"iter"
)

// Response is a complete response that is held in memory. It aliases its payload.
type Response struct {
	Sets   []ResultSet
	Error  *ServerError // the first ERROR token, if any
	Failed bool         // a DONE token has an error bit
	Count  uint64       // the row count of the last DONE token that has one
}

// ResultSet is one result set of a Response.
type ResultSet struct {
	Columns []Column
	rows    [][]byte // ROW and NBCROW tokens, in runs without other tokens
	count   int
}

// DecodeResponse checks and splits the payload of a response to one of the caller's own batches. Set encryption if
// the server acknowledged FeatureColumnEncryption. Encrypted columns are an error.
func DecodeResponse(payload []byte, v Version, encryption bool) (r Response, err error) {
	for b := payload; len(b) > 0 && err == nil; {
		switch t := Token(b[0]); {
		case t == TokenColMetadata:
			b, err = r.beginSet(b[1:], v, encryption)
		case beginsWithRow(b) && len(r.Sets) > 0:
			b, err = r.Sets[len(r.Sets)-1].addRows(b)
		default:
			b, err = r.addToken(b, v)
		}
	}
	return r, err
}

func beginsWithRow(b []byte) bool {
	return len(b) > 0 && (Token(b[0]) == TokenRow || Token(b[0]) == TokenNBCRow)
}

func (r *Response) beginSet(b []byte, v Version, encryption bool) (rest []byte, err error) {
	columns, n, err := decodeUnencryptedColumns(b, v, encryption)
	if err != nil {
		return nil, err
	}
	r.Sets = append(r.Sets, ResultSet{Columns: columns})
	return b[n:], nil
}

func (r *Response) addToken(b []byte, v Version) (rest []byte, err error) {
	t, body, rest, err := NextToken(b, v)
	switch {
	case err != nil:
	case t == TokenError:
		var e *ServerError
		e, err = DecodeServerError(body, v)
		r.Error = cmp.Or(r.Error, e)
	case t == TokenDone, t == TokenDoneProc, t == TokenDoneInProc:
		var d Done
		d, err = DecodeDone(t, body, v)
		r.Failed = r.Failed || d.Status&(DoneError|DoneServerError) != 0
		if d.Status&DoneCount != 0 {
			r.Count = d.Count
		}
	}
	return rest, err
}

// addRows adds the run of rows at the start of b.
func (s *ResultSet) addRows(b []byte) (rest []byte, err error) {
	c, row, count := cursor{b: b}, make([]Value, len(s.Columns)), s.count
	for c.err == nil && beginsWithRow(c.b) {
		c.row(s.Columns, row)
		count++
	}
	if c.err != nil {
		return nil, fmt.Errorf("row: %w", c.err)
	}
	s.rows, s.count = append(s.rows, b[:len(b)-len(c.b)]), count
	return c.b, nil
}

// Len returns the number of rows.
func (s *ResultSet) Len() int { return s.count }

// Rows returns the rows. Each is valid until the next.
func (s *ResultSet) Rows() iter.Seq[[]Value] {
	return func(yield func([]Value) bool) {
		row := make([]Value, len(s.Columns))
		for i := range row {
			row[i].Type = s.Columns[i].Type
		}
		for _, run := range s.rows {
			for c := (cursor{b: run}); len(c.b) > 0; {
				c.row(s.Columns, row)
				if !yield(row) {
					return
				}
			}
		}
	}
}

// row reads a ROW or NBCROW token, and sets the Raw field of each value.
func (c *cursor) row(columns []Column, values []Value) {
	var nulls []byte
	if Token(c.u8()) == TokenNBCRow {
		nulls = c.take((len(columns) + 7) / 8)
	}
	for i := 0; i < len(columns) && c.err == nil; i++ {
		if nulls != nil && nulls[i>>3]&(1<<(i&7)) != 0 {
			values[i].Raw = nil
			continue
		}
		at := c.b
		c.skipValue(&columns[i].Type, false)
		values[i].Raw = at[:len(at)-len(c.b)]
	}
}

// Null reports whether the value is NULL.
func (v *Value) Null() bool {
	c := cursor{b: v.Raw}
	switch form := v.Type.form(false); {
	case len(v.Raw) == 0:
		return true
	case form == valueLen8, form == valueText:
		return c.u8() == 0
	case form == valueLen16:
		return c.u16() == 0xFFFF
	case form == valueLen32:
		return c.u32() == 0
	case form == valuePLP:
		return c.u64() == plpNull
	}
	return false
}
