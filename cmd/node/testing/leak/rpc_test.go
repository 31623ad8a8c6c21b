package leak

import (
	"encoding/binary"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func intParam(v int32, status byte) []byte {
	h := tds.ParamHeader{Status: status, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	return append(h.Append(nil), 4, byte(v), byte(v>>8), byte(v>>16), byte(v>>24))
}

func nullParam(status byte) []byte {
	h := tds.ParamHeader{Status: status, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	return append(h.Append(nil), 0)
}

// longText encodes a text parameter that is longer than the part of a request
// that a node buffers.
func longText(s string) []byte {
	h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max, Collation: [5]byte{9, 4, 0xD0, 0, 0x34}}}
	u := tds.AppendUTF16(nil, s)
	b := binary.LittleEndian.AppendUint64(h.Append(nil), uint64(len(u)))
	b = append(binary.LittleEndian.AppendUint32(b, uint32(len(u))), u...)
	return binary.LittleEndian.AppendUint32(b, 0)
}

func (p *player) textParam(s string) []byte {
	if p.login.Version.AtLeast(tds.V72) {
		if long := p.maybePad(s); len(long) > len(s) {
			return longText(long)
		}
	}
	return textParam(s)
}

func textParam(s string) []byte {
	h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000, Collation: [5]byte{9, 4, 0xD0, 0, 0x34}}}
	u := tds.AppendUTF16(nil, s)
	b := append(h.Append(nil), byte(len(u)), byte(len(u)>>8))
	return append(b, u...)
}

// rpc calls a procedure. The last argument returns the encoded parameters for each side.
func (p *player) rpc(a comparedRequest, h tds.RPCHeader, of func(side int) []byte) ([2]tdstest.Response, error) {
	a.send = func(c *tdstest.Client, i int) error { return c.RPC(h, of(i), 0) }
	return p.sendAndCompare(a)
}

// systemProcHeader returns the header that calls a system procedure, by number or by name.
func (p *player) systemProcHeader(id tds.ProcID) tds.RPCHeader {
	if p.r.IntN(4) == 0 {
		return tds.RPCHeader{Name: id.String()}
	}
	return tds.RPCHeader{ProcID: id}
}

// statement returns a statement to prepare, with the parameter @p int.
func (p *player) statement() string {
	return pickRandom(p.r,
		fmt.Sprintf("SELECT @p + %d, DB_NAME()", p.r.IntN(5)), "SELECT @p, @@LOCK_TIMEOUT, CONTEXT_INFO()",
		"INSERT app1.dbo."+p.table()+" (v) VALUES (@p)", "UPDATE app1.dbo."+p.table()+" SET v = @p WHERE id = 2",
		"SELECT COUNT(*) FROM app1.dbo."+p.table()+" WHERE v < @p", "SELECT 1/@p", "SELECT a FROM #mine WHERE a < @p",
		fmt.Sprintf("SELECT @p -- one of many: %d", p.r.IntN(400)),
	)
}

// handleIn extracts the handle from both responses; ok is false if there is none.
func handleIn(both [2]tdstest.Response, v tds.Version) (h [2]int32, ok bool) {
	for i := range both {
		for _, k := range both[i].Tokens {
			if k.Kind != tds.TokenReturnValue {
				continue
			}
			if rv, err := tds.DecodeReturnValue(k.Body, v, false); err == nil {
				h[i], ok = rv.Int()
			}
			break
		}
	}
	return h, ok
}

func (p *player) prepare() error {
	text := p.statement()
	params := append(nullParam(tds.ParamByRef), textParam("@p int")...)
	params = append(append(params, textParam(text)...), intParam(1, 0)...)
	both, err := p.rpc(comparedRequest{what: "prepare " + text, handle: true}, p.systemProcHeader(tds.ProcPrepare), func(int) []byte { return params })
	return p.storeHandle(both, err)
}

// storeHandle stores the returned handle.
func (p *player) storeHandle(both [2]tdstest.Response, err error) error {
	if err != nil {
		return err
	}
	if h, ok := handleIn(both, p.login.Version); ok {
		p.handles = append(p.handles, h)
	}
	if len(p.handles) > 20 {
		p.handles = p.handles[1:]
	}
	return nil
}

// prepexec prepares and runs a statement.
func (p *player) prepexec() error {
	text := p.statement()
	params := append(nullParam(tds.ParamByRef), textParam("@p int")...)
	params = append(append(params, p.textParam(text)...), intParam(p.r.Int32N(100), 0)...)
	both, err := p.rpc(comparedRequest{what: "prepexec " + text, handle: true}, p.systemProcHeader(tds.ProcPrepExec), func(int) []byte { return params })
	return p.storeHandle(both, err)
}

// prepexecAgain prepares and runs a statement that replaces an earlier prepared
// statement.
func (p *player) prepexecAgain() error {
	h, ok := p.takeHandle()
	if !ok {
		return nil
	}
	text := p.statement()
	rest := append(textParam("@p int"), textParam(text)...)
	rest = append(rest, intParam(p.r.Int32N(100), 0)...)
	both, err := p.rpc(comparedRequest{what: "prepexec in place " + text, handle: true}, p.systemProcHeader(tds.ProcPrepExec), func(i int) []byte {
		return append(intParam(h[i], tds.ParamByRef), rest...)
	})
	return p.storeHandle(both, err)
}

// forgetUnbound discards the player's prepared handles if the request may change the database,
// ANSI_NULLS or QUOTED_IDENTIFIER. A handle is bound to those settings. Executing it after a change
// could give different errors on the two sides: 586 from the server, and 8179 from the node.
func (p *player) forgetUnbound(request string) {
	for _, change := range []string{"USE ", "ANSI_NULLS", "QUOTED_IDENTIFIER"} {
		if strings.Contains(request, change) {
			p.handles = nil
		}
	}
}

func (p *player) takeHandle() (h [2]int32, ok bool) {
	if len(p.handles) == 0 {
		return h, false
	}
	i := p.r.IntN(len(p.handles))
	h = p.handles[i]
	p.handles = append(p.handles[:i:i], p.handles[i+1:]...)
	return h, true
}

func (p *player) execute() error {
	if len(p.handles) == 0 {
		return nil
	}
	h, v := pickRandom(p.r, p.handles...), p.r.Int32N(100)
	_, err := p.rpc(comparedRequest{what: "execute"}, p.systemProcHeader(tds.ProcExecute), func(i int) []byte { return append(intParam(h[i], 0), intParam(v, 0)...) })
	return err
}

// executeText runs a prepared statement from a SQL batch.
func (p *player) executeText() error {
	if len(p.handles) == 0 {
		return nil
	}
	h, v := pickRandom(p.r, p.handles...), p.r.Int32N(100)
	_, err := p.sendAndCompare(comparedRequest{what: "execute by a batch", send: func(c *tdstest.Client, i int) error {
		return c.Batch(fmt.Sprintf("SELECT 1 EXEC sp_execute %d, %d SELECT 2", h[i], v), 0)
	}})
	return err
}

// executeMany runs several calls in one request.
func (p *player) executeMany() error {
	if len(p.handles) == 0 || !p.login.Version.AtLeast(tds.V72) {
		return nil
	}
	h, v := pickRandom(p.r, p.handles...), p.r.Int32N(100)
	middle := p.textParam("SELECT @@LOCK_TIMEOUT, @@TRANCOUNT")
	_, err := p.rpc(comparedRequest{what: "execute, select, execute"}, tds.RPCHeader{ProcID: tds.ProcExecute}, func(i int) []byte {
		b := append(intParam(h[i], 0), intParam(v, 0)...)
		b = tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(append(b, tds.RPCBatchFlag))
		b = append(b, middle...)
		b = tds.RPCHeader{ProcID: tds.ProcExecute}.Append(append(b, tds.RPCBatchFlag))
		return append(append(b, intParam(h[i], 0)...), intParam(v+1, 0)...)
	})
	return err
}

func (p *player) unprepare() error {
	h, ok := p.takeHandle()
	if !ok {
		return nil
	}
	_, err := p.rpc(comparedRequest{what: "unprepare"}, p.systemProcHeader(tds.ProcUnprepare), func(i int) []byte { return intParam(h[i], 0) })
	return err
}

// executeUnknownHandle executes a handle that the client never received. The node generates that error, so only
// its number is compared. The step is skipped in a transaction, because with some settings the
// error would end it.
func (p *player) executeUnknownHandle() error {
	if p.sides[0].client.Transaction != 0 {
		return nil
	}
	params := append(intParam(900000+p.r.Int32N(100), 0), intParam(1, 0)...)
	_, err := p.rpc(comparedRequest{what: "stale handle", number: 8179}, tds.RPCHeader{ProcID: tds.ProcExecute}, func(int) []byte { return params })
	return err
}

func (p *player) executeSQL() error {
	text := pickRandom(p.r, p.statement(), "SET LOCK_TIMEOUT @p SELECT @@LOCK_TIMEOUT", "SET @p = @p + 1 SELECT @p", "CREATE TABLE #inside (a int) INSERT #inside VALUES (@p) SELECT a FROM #inside")
	params := append(p.textParam(text), textParam("@p int OUTPUT")...)
	params = append(params, intParam(600000+p.r.Int32N(100), tds.ParamByRef)...)
	_, err := p.rpc(comparedRequest{what: "executesql " + text}, p.systemProcHeader(tds.ProcExecuteSQL), func(int) []byte { return params })
	return err
}

// procedure creates, calls or drops a stored procedure.
func (p *player) procedure() error {
	name := p.objectName("p", p.tableGeneration)
	if p.r.IntN(3) == 0 {
		if err := p.batch("USE app1"); err != nil {
			return err
		}
		return p.batch("%s", pickRandom(p.r,
			"CREATE PROCEDURE "+name+" @p int AS SET DATEFIRST 3 INSERT app1.dbo."+p.table()+" (v) VALUES (@p) SELECT @p, SCOPE_IDENTITY() RETURN 7",
			"CREATE PROCEDURE "+name+" @p int AS CREATE TABLE #in (a int) INSERT #in VALUES (@p) SELECT a FROM #in",
			"CREATE PROCEDURE "+name+" @p int AS BEGIN TRAN SELECT @p COMMIT", "DROP PROCEDURE "+name))
	}
	v := p.r.Int32N(100)
	if p.r.IntN(2) == 0 {
		return p.batch("DECLARE @r int EXEC @r = app1.dbo.%s @p = %d SELECT @r", name, v)
	}
	_, err := p.rpc(comparedRequest{what: "procedure"}, tds.RPCHeader{Name: "app1.dbo." + name}, func(int) []byte { return intParam(v, 0) })
	return err
}
