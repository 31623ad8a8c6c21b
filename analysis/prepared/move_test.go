package prepared

import "testing"

func TestHandlesMoveAllOrNothing(t *testing.T) {
	from, small, to := NewStore(Limits{}), NewStore(Limits{Bytes: 2 * (statementOverhead + 10)}), NewStore(Limits{})
	h := from.NewHandles()
	first := h.issue(from.intern(Text{Null: true}, Text{UTF16: []byte("a\x00")}, prepareForm{}, 0), 1)
	h.issue(from.intern(Text{}, Text{UTF16: []byte("b\x00")}, prepareForm{}, 0), 2)
	r := Request{First: Call{stmt: h.statement(first)}}
	counts := func() [3]int { return [3]int{from.Stats().Statements, small.Stats().Statements, to.Stats().Statements} }
	if h.MoveTo(small, &r) || counts() != [3]int{2, 0, 0} {
		t.Fatalf("to a full store: %v", counts())
	}
	if !h.MoveTo(to, &r) || counts() != [3]int{0, 0, 2} {
		t.Fatalf("to an empty store: %v", counts())
	}
	if st := h.statement(first); st != r.First.stmt || !st.noParams || string(st.Text) != "a\x00" {
		t.Errorf("the handle has %+v, the request %+v", st, r.First.stmt)
	}
	h.Close()
	if counts() != [3]int{} {
		t.Errorf("after the session: %v", counts())
	}
}
