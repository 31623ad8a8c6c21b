package leak

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// operation is something that an application does, in whichever form its driver sends it.
type operation struct {
	name   string // the procedure that does the same
	params string // declarations, separated by ", "
	text   string
}

var (
	opOrder          = operation{"add_order", "@client int, @n int", "INSERT orders VALUES (@client, @n)"}
	opVisit          = operation{"add_visit", "@client int, @n int", "INSERT visits VALUES (@client, @n)"}
	opArchive        = operation{"archive_order", "@n int", "EXEC checkout @n, @archive = 1"}
	opSetOption      = operation{"set_timeout", "", "SET LOCK_TIMEOUT 600000"}
	opSetContext     = operation{"set_context", "@key nvarchar(64), @n int", "EXEC sp_set_session_context @key, @n"}
	opGetLock        = operation{"get_lock", "@name nvarchar(64), @owner nvarchar(32)", "EXEC sp_getapplock @name, 'Exclusive', @owner, 0"}
	opReleaseLock    = operation{"release_lock", "@name nvarchar(64), @owner nvarchar(32)", "EXEC sp_releaseapplock @name, @owner"}
	opCreateTemp     = operation{"create_temp", "@n int", "SELECT @n AS n INTO #work"}
	opDropTemp       = operation{"drop_temp", "", "DROP TABLE IF EXISTS #work"}
	opCreateGlobal   = operation{"create_global", "", "CREATE TABLE ##export (n int)"}
	opDropGlobal     = operation{"drop_global", "", "DROP TABLE ##export"}
	opOpenCursor     = operation{"open_cursor", "", "DECLARE pending CURSOR GLOBAL FOR SELECT 1 OPEN pending"}
	opCloseCursor    = operation{"close_cursor", "", "CLOSE pending DEALLOCATE pending"}
	opOpenKey        = operation{"open_key", "", "OPEN SYMMETRIC KEY cards DECRYPTION BY CERTIFICATE shop"}
	opCloseKey       = operation{"close_key", "", "CLOSE SYMMETRIC KEY cards"}
	opIdentityInsert = operation{"insert_identities", "", "SET IDENTITY_INSERT tickets ON"}

	// operations are those whose procedures are generated.
	operations = []operation{
		opOrder, opVisit, opArchive, opSetOption, opSetContext, opGetLock, opReleaseLock, opCreateTemp, opDropTemp,
		opCreateGlobal, opDropGlobal, opOpenCursor, opCloseCursor, opOpenKey, opCloseKey, opIdentityInsert, opBrowse, opLock,
	}
)

// callOf returns the operation that calls one of the application's procedures.
func callOf(procedure string) operation {
	return operation{procedure, "@n int", "EXEC " + procedure + " @n"}
}

func (o operation) procedure() string {
	text := o.text
	if o == opSetContext { // a key in a parameter would be state that the node cannot restore
		text = "IF @key = N'a' EXEC sp_set_session_context N'a', @n ELSE EXEC sp_set_session_context N'tenant', @n"
	}
	return fmt.Sprintf("CREATE PROC %s %s AS %s", o.name, o.params, text)
}

// form is a way to send an operation.
type form string

const (
	withLiterals   form = "literals"
	withParameters form = "parameters" // sp_executesql
	prepared       form = "prepared"   // sp_prepare and sp_execute, or sp_prepexec
	fromProcedure  form = "procedure"  // called in a batch or as an RPC
)

var forms = []form{withLiterals, withParameters, prepared, fromProcedure}

// unprobed lists the pins that no probe can end if the operation's procedure runs before it is read.
// The node then knows neither the arguments nor the order of the calls.
var unprobed = map[operation]string{opGetLock: "app_lock", opOpenKey: "open_key", opCloseKey: "open_key"}

// send returns the requests that run an operation. Arguments are int32 or string.
func (c *dayClient) send(o operation, args ...any) []dayRequest {
	f := cmp.Or(c.form, pickRandom(c.r, forms...))
	c.day.totals.forms.add(string(f))
	requests := c.conn.requestsFor(o, f, c.r.IntN(2) == 0, args...)
	if f == fromProcedure && !c.conn.codeKnown {
		requests[0].doubt = unprobed[o]
	}
	return requests
}

// runEveryForm lets one client run each task with state in each form. The first round makes the node
// read the procedures. In the others, no pin is excused by unread code.
func (d *day) runEveryForm() {
	c := d.clients[1]
	defer func() { c.form, c.conn.codeKnown = "", false }()
	d.check(c.connect())
	for round, f := range append([]form{fromProcedure}, forms...) {
		d.note("  host1 sends every operation: %s", f)
		c.form, c.conn.codeKnown = f, round > 0
		for kind := range stateTasks {
			d.check(c.runRequests(c.stateTask(kind, int32(kind))))
		}
		d.check(c.runRefusedLock())
		if round == 0 {
			d.check(c.readAllCode())
		}
	}
}

// readAllCode calls every procedure in a branch that does not run, and waits until the node has read them.
func (c *dayClient) readAllCode() error {
	var calls strings.Builder
	for _, name := range []string{"set_tenant", "set_info", "sign_in", "price", "checkout", "report", opArchive.name} {
		fmt.Fprintf(&calls, "IF 1 = 0 EXEC %s ", name)
	}
	err := c.conn.run(batchOf("%s", calls.String()))
	c.day.awaitNoPins()
	return err
}

// requestsFor returns the requests of one form. variant chooses between its two spellings.
func (c *dayConn) requestsFor(o operation, f form, variant bool, args ...any) []dayRequest {
	literals, values := encodeArguments(args)
	rpc := func(h tds.RPCHeader, params func(side int) []byte) dayRequest {
		name := h.Name
		if name == "" {
			name = h.ProcID.String()
		}
		return requestOf(fmt.Sprintf("RPC %s: %s %v", name, o.text, literals), func(c *tdstest.Client, side int) error { return c.RPC(h, params(side), 0) })
	}
	fixed := func(h tds.RPCHeader, params ...[]byte) dayRequest {
		return rpc(h, func(int) []byte { return slices.Concat(params...) })
	}
	byHandle := func(id tds.ProcID, rest []byte) dayRequest {
		return rpc(tds.RPCHeader{ProcID: id}, func(side int) []byte { return append(intParam(c.handles[side], 0), rest...) })
	}
	prepare := func(id tds.ProcID, rest []byte) dayRequest {
		r := fixed(tds.RPCHeader{ProcID: id}, nullParam(tds.ParamByRef), textParam(o.params), textParam(o.text), rest)
		r.handle = true
		return r
	}
	switch {
	case f == withLiterals:
		return []dayRequest{batchOf("%s", o.withLiterals(literals))}
	case f == withParameters:
		return []dayRequest{fixed(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, textParam(o.text), textParam(o.params), values)}
	case f == prepared && variant:
		return []dayRequest{prepare(tds.ProcPrepExec, values), byHandle(tds.ProcUnprepare, nil)}
	case f == prepared:
		return []dayRequest{prepare(tds.ProcPrepare, intParam(1, 0)), byHandle(tds.ProcExecute, values), byHandle(tds.ProcUnprepare, nil)}
	case variant:
		return []dayRequest{fixed(tds.RPCHeader{Name: "dbo." + o.name}, values)}
	}
	return []dayRequest{batchOf("EXEC %s %s", o.name, strings.Join(literals, ", "))}
}

func encodeArguments(args []any) (literals []string, params []byte) {
	for _, arg := range args {
		if n, ok := arg.(int32); ok {
			literals, params = append(literals, fmt.Sprint(n)), append(params, intParam(n, 0)...)
		} else {
			literals, params = append(literals, fmt.Sprintf("N'%s'", arg)), append(params, textParam(fmt.Sprint(arg))...)
		}
	}
	return literals, params
}

func (o operation) withLiterals(literals []string) string {
	var pairs []string
	for i, declaration := range strings.Split(o.params, ", ")[:len(literals)] {
		pairs = append(pairs, strings.Fields(declaration)[0], literals[i])
	}
	return strings.NewReplacer(pairs...).Replace(o.text)
}
