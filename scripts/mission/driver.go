package main

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A driver describes what a client library sends. Its login options give it a pool key of its own.
type driver struct {
	appName, library string
	packetSize       int // 0: the default
	utf8             bool
	noANSIDefaults   bool   // the login lacks the ODBC flag
	settings         string // a batch that follows the login
	statements       statementStyle
	transactions     transactionStyle
	resets           bool // the driver's own pool resets the connection between calls
}

type statementStyle int

const (
	withExecuteSQL statementStyle = iota
	withPrepExec                  // sp_prepexec, followed by sp_unprepare
	withLiterals                  // batches with literal values
)

type transactionStyle int

const (
	autocommit          transactionStyle = iota
	onDemand                             // transaction manager requests around some writes
	implicit                             // SET IMPLICIT_TRANSACTIONS ON
	chainedTransactions                  // a transaction manager request commits and begins the next
	inBatches                            // COMMIT TRAN, then BEGIN TRAN
)

// driverOf returns a tenant's driver: of 20 tenants, 9 use SqlClient, 4 JDBC, 3 ODBC, 2 tedious and 2 pymssql.
func driverOf(id int) *driver {
	switch n := id % 20; {
	case n < 9:
		return sqlClient()
	case n < 13:
		return &driver{appName: "Microsoft JDBC Driver for SQL Server", packetSize: 8000, transactions: implicit}
	case n < 16:
		return &driver{appName: "python3", utf8: true, statements: withPrepExec, transactions: chainedTransactions}
	case n < 18:
		return &driver{appName: "Tedious", noANSIDefaults: true, settings: setAll("\n",
			"ansi_nulls on", "ansi_null_dflt_on on", "ansi_padding on", "ansi_warnings on", "arithabort on", "concat_null_yields_null on",
			"datefirst 7", "dateformat mdy", "implicit_transactions off", "language us_english", "numeric_roundabort off",
			"quoted_identifier on", "textsize 2147483647", "transaction isolation level read committed")}
	default:
		return &driver{appName: "pymssql", library: "DB-Library", statements: withLiterals, transactions: inBatches, settings: setAll(";",
			"ARITHABORT ON", "CONCAT_NULL_YIELDS_NULL ON", "ANSI_NULLS ON", "ANSI_NULL_DFLT_ON ON", "ANSI_PADDING ON", "ANSI_WARNINGS ON",
			"CURSOR_CLOSE_ON_COMMIT ON", "QUOTED_IDENTIFIER ON", "TEXTSIZE 2147483647")}
	}
}

func sqlClient() *driver {
	return &driver{appName: "Core Microsoft SqlClient Data Provider", packetSize: 8000, utf8: true, transactions: onDemand, resets: true}
}

func setAll(separator string, options ...string) string {
	return "SET " + strings.Join(options, separator+"SET ")
}

func (d *driver) login() tds.Login7 {
	l := tds.Login7{
		PacketSize: cmp.Or(d.packetSize, tds.DefaultPacketSize), OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang,
		HostName: "mission", AppName: d.appName, CltIntName: d.library,
	}
	if !d.noANSIDefaults {
		l.OptionFlags2 = tds.LoginODBC
	}
	if d.utf8 {
		l.Features = []tds.Feature{{ID: tds.FeatureUTF8Support}}
	}
	return l
}

// initialize sends the requests that follow the login.
func (d *driver) initialize(t *tenant) error {
	if d.settings != "" {
		if err := t.runBatches(d.settings); err != nil {
			return err
		}
	}
	switch d.transactions {
	case implicit:
		return t.runBatches("set implicit_transactions on")
	case chainedTransactions:
		return t.transaction(tds.TransMgr{Type: tds.TMBegin}, 0)
	case inBatches:
		return t.runBatches("BEGIN TRAN")
	default:
		return nil
	}
}

// perform makes one call: an operation and the requests that the driver sends around it.
func (d *driver) perform(t *tenant, op operation) error {
	var status tds.Status
	if d.resets && t.calls > 1 {
		status = tds.StatusReset
	}
	explicit := d.transactions == onDemand && op.transactional
	if explicit {
		const readCommitted = 2
		if err := t.transaction(tds.TransMgr{Type: tds.TMBegin, Isolation: readCommitted}, status); err != nil {
			return err
		}
		status = 0
	}
	err := d.execute(t, op, status)
	verb, end := "COMMIT", tds.TransMgr{Type: tds.TMCommit, BeginNext: d.transactions == chainedTransactions}
	if err != nil {
		verb, end.Type = "ROLLBACK", tds.TMRollback
	}
	var endErr error
	switch {
	case explicit || d.transactions == chainedTransactions:
		endErr = t.transaction(end, 0)
	case d.transactions == implicit:
		endErr = t.runBatches("IF @@TRANCOUNT > 0 " + verb + " TRAN")
	case d.transactions == inBatches:
		endErr = t.runBatches(verb+" TRAN", "BEGIN TRAN")
	}
	return cmp.Or(err, endErr)
}

// execute sends op in the form that this driver would use, and checks the response. An INSERT must
// return the call's number as its identity value. Any other operation must return the name of the
// tenant's database.
func (d *driver) execute(t *tenant, op operation, status tds.Status) error {
	want, text := t.database, op.text
	if op.kind == insert {
		want = strconv.Itoa(t.calls)
		if d.statements != withLiterals {
			text += "; SELECT SCOPE_IDENTITY()"
		}
	}
	arguments := t.appendID(rig.AppendIntParam(nil, callParam, t.calls))
	rpc := func(h tds.RPCHeader, leading []byte) (tdstest.Response, error) {
		return t.readResponse(t.client.RPC(h, append(leading, arguments...), status))
	}
	const declarations = callParam + " int, " + tenantParam + " int"
	var r tdstest.Response
	var err error
	switch {
	case op.kind == procedure:
		r, err = rpc(tds.RPCHeader{Name: text}, nil)
	case d.statements == withExecuteSQL:
		r, err = rpc(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, rig.AppendTextParam(rig.AppendTextParam(nil, text), declarations))
	case d.statements == withPrepExec:
		const output, null = 1, 0
		handle := append(tds.ParamHeader{Status: output, Type: intType()}.Append(nil), null)
		if r, err = rpc(tds.RPCHeader{ProcID: tds.ProcPrepExec}, rig.AppendTextParam(rig.AppendTextParam(handle, declarations), text)); err == nil {
			r.Message.Payload, err = unprepare(t, r)
		}
	default:
		text = strings.ReplaceAll(text, callParam, strconv.Itoa(t.calls)) + fmt.Sprintf(batchLabel, t.id, t.calls)
		if r, err = t.readResponse(t.client.Batch(text, status)); err == nil && op.kind == insert {
			r, err = t.readResponse(t.client.Batch("SELECT @@IDENTITY", 0))
		}
	}
	return t.expect(want, r, err)
}

const intSize = 4

func intType() tds.TypeInfo { return tds.TypeInfo{ID: tds.TypeIntN, Size: intSize} }

// unprepare finds the statement handle in r, a response to sp_prepexec, and releases it with
// sp_unprepare. It returns r's payload up to the RETURNVALUE token, because tds.ScalarText cannot
// parse that token.
func unprepare(t *tenant, r tdstest.Response) (result []byte, err error) {
	for _, token := range r.Tokens {
		if token.Kind == tds.TokenReturnValue && len(token.Body) > intSize {
			handle := append(tds.ParamHeader{Type: intType()}.Append(nil), token.Body[len(token.Body)-intSize-1:]...) // the value includes its length byte
			_, err := t.readResponse(t.client.RPC(tds.RPCHeader{ProcID: tds.ProcUnprepare}, handle, 0))
			return r.Message.Payload[:bytes.LastIndex(r.Message.Payload, token.Body)-1], err
		}
	}
	return nil, fmt.Errorf("%w: no statement handle", errWrongAnswer)
}
