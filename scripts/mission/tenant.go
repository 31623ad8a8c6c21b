package main

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// tenantParam is the parameter by which the server knows whose request it runs.
const tenantParam = "@tenant"

var errWrongAnswer = errors.New("wrong answer")

// A tenant is one application process with one connection. It belongs to one goroutine.
type tenant struct {
	account
	id      int
	address string
	client  *tdstest.Client // nil until it connects

	uncommitted, committed int // updates that were acknowledged

	// In the realistic workload:
	calls        int   // calls begun so far; the number of a call identifies its write
	acknowledged []int // calls whose write was committed
}

// connect logs in. The deadline stays on the connection.
func (t *tenant) connect(manualCommit bool, deadline time.Time) (err error) {
	if t.client, err = tdstest.Dial(t.address); err != nil {
		return err
	}
	if err := t.client.Conn().SetDeadline(deadline); err != nil {
		return err
	}
	login := t.driver.login()
	login.UserName, login.Password, login.Database = t.user, password, t.database
	err = t.client.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login})
	if err == nil {
		err = t.driver.initialize(t)
	}
	if err == nil && manualCommit {
		err = t.transaction(tds.TransMgr{Type: tds.TMBegin}, 0)
	}
	return err
}

func (t *tenant) close() {
	if t.client != nil {
		_ = t.client.Close()
		t.client = nil
	}
}

// run makes one call. With autocommit off it ends the transaction and begins the
// next in one request, as ODBC drivers do.
func (t *tenant) run(w workload, c call) error {
	err := w.call(t, c)
	if !w.manualCommit {
		return err
	}
	end := tds.TransMgr{Type: tds.TMCommit, BeginNext: true}
	if err != nil {
		end.Type = tds.TMRollback
	}
	if endErr := t.transaction(end, 0); err == nil {
		err = endErr
	}
	if err == nil {
		t.committed += t.uncommitted
	}
	t.uncommitted = 0
	return err
}

func (t *tenant) transaction(m tds.TransMgr, status tds.Status) error {
	m.Headers.Transaction = t.client.Transaction
	_, err := t.readResponse(t.client.Send(tds.PacketTransMgr, status, m.Append(nil, t.client.Version)))
	return err
}

// runBatches sends batches one at a time, until one fails.
func (t *tenant) runBatches(texts ...string) error {
	for _, text := range texts {
		if _, err := t.readResponse(t.client.Batch(text, 0)); err != nil {
			return err
		}
	}
	return nil
}

func (t *tenant) executeSQL(text string) (tdstest.Response, error) {
	params := rig.AppendTextParam(rig.AppendTextParam(nil, text), tenantParam+" int")
	return t.readResponse(t.client.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, t.appendID(params), 0))
}

func (t *tenant) procedure(name string) (tdstest.Response, error) {
	return t.readResponse(t.client.RPC(tds.RPCHeader{Name: name}, t.appendID(nil), 0))
}

// readResponse reads the response to a request, unless sending it failed.
func (t *tenant) readResponse(sendErr error) (tdstest.Response, error) {
	if sendErr != nil {
		return tdstest.Response{}, sendErr
	}
	r, err := t.client.Read()
	if err != nil {
		return r, err
	}
	return r, r.Err()
}

func (t *tenant) expectOwnName(r tdstest.Response, err error) error {
	return t.expect(tenantName(t.id), r, err)
}

func (t *tenant) expect(want string, r tdstest.Response, err error) error {
	if err != nil {
		return err
	}
	if name, err := tds.ScalarText(r.Message.Payload, t.client.Version, false); err != nil || name != want {
		return fmt.Errorf("%w: %s got %q", errWrongAnswer, tenantName(t.id), name)
	}
	return nil
}

func (t *tenant) appendID(b []byte) []byte { return rig.AppendIntParam(b, tenantParam, t.id) }
