package tsql

import "math"

// defaultTextSize is TEXTSIZE for a login without the ODBC or OLE DB flag. The engine does not enforce it for
// such logins, so that minimal clients get whole values.
const defaultTextSize = 4096

// sendRow sends a row of a query, with its large values cut to TEXTSIZE bytes.
func (r *runner) sendRow(cols []outCol, row []Value) error {
	limit := int(r.s.opts.textSize)
	_, captured := r.sink.(interface{ keepsRows() })
	if captured || limit < 0 || limit == math.MaxInt32 || limit == defaultTextSize && !r.s.login.ANSIDefaults {
		return r.sink.Row(row)
	}
	for i, c := range cols {
		if !c.t.isMax() || c.t.kind == kXML {
			continue
		}
		switch v := row[i].(type) {
		case []byte:
			row[i] = v[:min(len(v), limit)]
		case string:
			units := limit
			if c.t.isNational() {
				units /= 2
			}
			row[i] = cutString(v, units, c.t)
		}
	}
	return r.sink.Row(row)
}

// keepsRows marks the sinks whose rows stay in the server.
func (*captureSink) keepsRows() {}
