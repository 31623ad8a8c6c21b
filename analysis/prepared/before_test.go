package prepared

import (
	"bytes"
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// If the Plan.Before message fails, the evicted handles that it should have freed are not leaked.
func TestGarbageSurvivesFailure(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	h := oneHandle(t, c.do(one, prepare("SELECT 1")))
	oneHandle(t, c.do(two, prepare("SELECT 2")))
	oneHandle(t, c.do(two, prepare("SELECT 2")))
	st := c.handles.held[0].stmt
	good := st.Text
	st.Text, two.aborts = tds.AppendUTF16(nil, "bad"), true
	if a := c.do(two, execute(h)); len(a.errors) != 1 || two.cache.Garbage() != 1 {
		t.Errorf("answer %+v, garbage %d", a, two.cache.Garbage())
	}
	st.Text = good
	c.tran = 5 // inside a transaction, which a failed call could end
	c.do(two, execute(h))
	if two.cache.Garbage() != 1 {
		t.Error("freed in a transaction")
	}
	c.tran = 0
	two.cache.remove(key{stmt: st, scope: c.scope})
	c.do(two, execute(h))
	if two.cache.Garbage() != 0 || len(two.handles) != 3 {
		t.Errorf("garbage %d, %d on the server", two.cache.Garbage(), len(two.handles))
	}
}

// If a failed sp_prepare ends the transaction, the client is told. If a successful one
// changes the transaction, the connection is unusable.
func TestBeforeChangesTransaction(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	h := oneHandle(t, c.do(one, prepare("SELECT 1")))
	rollback := []byte{byte(tds.EnvRollbackTransaction), 0, 8, 1, 2, 3, 4, 5, 6, 7, 8}
	for _, fails := range []bool{true, false} {
		payload := message(c.v, 7, execute(h))
		r, err := Inspect(payload, true, c.v)
		if err != nil {
			t.Fatal(err)
		}
		Decide(&r, &c.handles, nil)
		c.plan.Prepare(payload, &r, &c.handles, two.cache, c.scope, 7)
		body := (&tds.ServerError{Number: 208, Class: 16, Text: "no"}).Append(nil, c.v)[3:]
		if fails {
			_ = c.plan.BeforeToken(tds.TokenError, body)
		} else {
			rv := tds.ReturnValue{Status: 1, Type: intType, Value: []byte{4, 1, 0, 0, 0}}.Append(nil, c.v)
			_ = c.plan.BeforeToken(tds.TokenReturnValue, rv[1:])
		}
		_ = c.plan.BeforeToken(tds.TokenEnvChange, rollback)
		_ = c.plan.BeforeToken(tds.TokenDoneProc, nil)
		answer, err := c.plan.BeforeEnd(payload, &r)
		c.plan.End()
		if fails != (err == nil) || !fails && !errors.Is(err, errTransaction) {
			t.Errorf("fails %t: %v", fails, err)
		}
		if fails && !bytes.Contains(answer, rollback) {
			t.Errorf("answer %x", answer)
		}
	}
}

// Garbage returns the number of handles that are waiting to be freed with sp_unprepare.
func (c *Cache) Garbage() int { return len(c.handlesToFree) }

// sp_prepexec frees the handle that it is given, so one connection's handle must not reach the next.
func TestRepeatedPrepExecHasNoHandleOfAnotherConnection(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	oneHandle(t, c.do(one, prepExec("SELECT 1", nil)))
	payload := message(c.v, 0, prepExec("SELECT 1", ptr(int32(0))))
	original := bytes.Clone(payload)
	r, err := Inspect(payload, true, c.v)
	if err != nil {
		t.Fatal(err)
	}
	Decide(&r, &c.handles, nil)
	for _, b := range []*backend{one, two} {
		c.plan.Prepare(payload, &r, &c.handles, b.cache, c.scope, 0)
		if hasHandle := !bytes.Equal(payload, original); hasHandle != (b == one) {
			t.Errorf("the call has a server's handle: %t", hasHandle)
		}
		c.plan.NotRun()
	}
}
