package mishap

import (
	"errors"
	"slices"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A kind classifies a request, independently of the node's analyzer.
type kind string

const (
	begin    kind = "BEGIN"
	commit   kind = "COMMIT"
	rollback kind = "ROLLBACK"
	nest     kind = "a nested BEGIN"
	unnest   kind = "a nested COMMIT"
	read     kind = "a read"
	lock     kind = "a lock"
	browse   kind = "a procedure that might write"
	write    kind = "a write"
	set      kind = "SET"
	use      kind = "USE"

	setAndRead   kind = "a SET beside a read"
	setAndBrowse kind = "a SET beside a procedure"
	commitAndSet kind = "a COMMIT beside a SET"
	writeAlone   kind = "a write that is its own transaction"

	// These are only steps of a habit. Their requests depend on the driver.
	switchOn  kind = "turning autocommit on"
	switchOff kind = "turning autocommit off"
)

// A request is one message of a program.
type request struct {
	kind kind
	text string
	send func(*tdstest.Client) error
}

func batch(k kind, text string) request {
	return request{k, text, func(c *tdstest.Client) error { return c.Batch(text, 0) }}
}

// programMark ends the statements of programs, so that the relay can distinguish them from the node's.
const programMark = " /* program */"

func statement(k kind, text string) request { return batch(k, text+programMark) }

func call(k kind, text string) request {
	params := rig.AppendTextParam(nil, text+programMark)
	return request{k, "RPC " + text, func(c *tdstest.Client) error { return c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, params, 0) }}
}

func manager(k kind, m tds.TransMgr) request {
	return request{k, "TM " + string(k), func(c *tdstest.Client) error { return c.TransMgr(m) }}
}

// A driver is a way to control transactions. Requests that it does not need are zero.
type driver struct {
	name             string
	version          tds.Version
	off              request // turns autocommit off
	on               request // commits, and returns to autocommit mode; FreeTDS rolls back instead
	begin            request
	commit, rollback request
	managed          bool // it sends a BEGIN only without a transaction descriptor, and the others only with one
	beginsItself     bool // it sends its BEGIN before any statement that has no transaction
}

var errNoTransaction = errors.New("the driver has no transaction")

// perform sends what the driver sends for a call of its program. open means that it has a transaction descriptor.
func (d driver) perform(q request, open, autocommit bool, send func(request) error) error {
	switch {
	case !d.managed, q.send == nil:
	case q.kind == begin && open, q.kind == rollback && !open:
		return nil
	case q.kind == commit && !open:
		return errNoTransaction
	case q.kind != begin && !open && d.beginsItself && !autocommit:
		if err := send(d.begin); err != nil {
			return err
		}
	}
	return send(q)
}

var (
	implicitOn      = batch(set, "set implicit_transactions on")
	guardedCommit   = batch(commit, "IF @@TRANCOUNT > 0 COMMIT TRAN")
	guardedRollback = batch(rollback, "IF @@TRANCOUNT > 0 ROLLBACK TRAN")
	managerBegin    = manager(begin, tds.TransMgr{Type: tds.TMBegin})
	managerCommit   = manager(commit, tds.TransMgr{Type: tds.TMCommit})
	chainedCommit   = manager(commit, tds.TransMgr{Type: tds.TMCommit, BeginNext: true})
	chainedRollback = manager(rollback, tds.TransMgr{Type: tds.TMRollback, BeginNext: true})

	freeTDS = driver{
		name: "FreeTDS's texts in TDS 7.1", version: tds.V71, off: batch(begin, "BEGIN TRANSACTION"),
		commit:   batch(commit, "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION"),
		rollback: batch(rollback, "IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION"),
	}
)

var drivers = []driver{
	freeTDS,
	{
		name: "its own BEGIN TRAN in TDS 7.1", version: tds.V71,
		begin: batch(begin, "BEGIN TRAN"), commit: batch(commit, "COMMIT"), rollback: guardedRollback, on: batch(commit, "COMMIT"),
	},
	// jTDS and the drivers built into Windows.
	{
		name: "IMPLICIT_TRANSACTIONS in TDS 7.1", version: tds.V71, off: implicitOn, commit: guardedCommit, rollback: guardedRollback,
		on: batch(commitAndSet, "IF @@TRANCOUNT > 0 COMMIT TRAN\r\nSET IMPLICIT_TRANSACTIONS OFF"),
	},
	// mssql-jdbc.
	{
		name: "IMPLICIT_TRANSACTIONS in TDS 7.4", version: tds.V74, off: implicitOn, commit: guardedCommit, rollback: guardedRollback,
		on: batch(commitAndSet, "set implicit_transactions off IF @@TRANCOUNT > 0 COMMIT TRAN"),
	},
	// SqlClient and go-mssqldb.
	{
		name: "manager requests", version: tds.V74, managed: true, begin: managerBegin,
		commit: managerCommit, rollback: manager(rollback, tds.TransMgr{Type: tds.TMRollback}), on: managerCommit,
	},
	// FreeTDS from TDS 7.2.
	{name: "chained manager requests", version: tds.V74, managed: true, begin: managerBegin, commit: chainedCommit, rollback: chainedRollback},
	{
		name: "the BEGIN of Microsoft's ODBC driver", version: tds.V74, managed: true, beginsItself: true,
		begin: managerBegin, commit: chainedCommit, rollback: chainedRollback, on: managerCommit,
	},
}

// isDriverText reports whether some driver sends the text to end a transaction or to set an option. The node
// forwards a chained commit or rollback without its BEGIN.
func isDriverText(text string) bool {
	ends := func(q request) bool { return text == q.text || text+"BEGIN TRANSACTION" == q.text }
	return text == implicitOn.text || slices.ContainsFunc(drivers, func(d driver) bool {
		return ends(d.commit) || ends(d.rollback) || d.on.send != nil && text == d.on.text
	})
}
