package prepared

import (
	"errors"

	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

var errStoreFull = errors.New("the bucket has reached its limit of prepared statements")

// Export returns the handles of a session without open cursors, for another process of the node. The
// result shares the statements' texts, which never change.
func (h *Handles) Export() passed.Handles {
	p := passed.Handles{Server: h.Server, Last: h.last}
	indexes := map[*Statement]int{}
	for _, held := range h.held {
		st := held.stmt
		if _, listed := indexes[st]; !listed {
			indexes[st] = len(p.Statements)
			p.Statements = append(p.Statements, passed.Statement{
				Params: st.Params, Text: st.Text, NoParams: st.noParams, Call: st.call, Cursor: st.cursor, Scroll: st.scroll, Concurrency: st.concur,
			})
		}
		columns, _ := h.detail.cursors.byHandle[held.number].MarshalBinary() // never fails
		p.Held = append(p.Held, passed.Handle{
			Number: held.number, Statement: indexes[st], Copies: held.copies, Columns: columns,
			Database: held.bound.database, AnsiNulls: held.bound.ansiNulls, Quoted: held.bound.quoted,
		})
	}
	return p
}

// Import is the reverse of Export, for a new session. After an error, the session has no handles.
func (h *Handles) Import(p *passed.Handles) error {
	if p.Last < 0 || p.Last >= firstHandle {
		return passed.NotUnderstood("prepared handles")
	}
	h.Server = p.Server
	h.last = p.Last
	for i := range p.Held {
		if err := h.importHandle(&p.Held[i], p.Statements); err != nil {
			h.Reset()
			return err
		}
	}
	return nil
}

func (h *Handles) importHandle(p *passed.Handle, statements []passed.Statement) error {
	previous := int32(firstHandle)
	if len(h.held) > 0 {
		previous = h.held[len(h.held)-1].number
	}
	var columns tds.Columns
	if p.Number <= previous || p.Number > firstHandle+h.last || p.Statement < 0 || p.Statement >= len(statements) || columns.UnmarshalBinary(p.Columns) != nil {
		return passed.NotUnderstood("prepared handles")
	}
	s := &statements[p.Statement]
	form := prepareForm{call: s.Call, cursor: s.Cursor, scroll: s.Scroll, concur: s.Concurrency}
	st := h.store.intern(Text{UTF16: s.Params, Null: s.NoParams}, Text{UTF16: s.Text}, form, h.bytes())
	if st == nil {
		return errStoreFull
	}
	h.insert(heldHandle{number: p.Number, bound: binding{p.Database, p.AnsiNulls, p.Quoted}, stmt: st, copies: p.Copies})
	h.keepColumns(p.Number, columns, false)
	return nil
}
