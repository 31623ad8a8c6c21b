package node_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// observedClient sends the RPCs of ODBC and JDBC drivers.
type observedClient struct {
	*tdstest.Client
	t *testing.T
}

func dialObserved(t *testing.T, n *nodetest.Node, l tds.Login7) observedClient {
	t.Helper()
	c := n.Dial(t)
	l.UserName, l.Password, l.Database = nodetest.User, nodetest.Password, "app1"
	if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: l}); err != nil {
		t.Fatal(err)
	}
	return observedClient{c, t}
}

// rpcArguments encodes text and integer parameters. nil is a NULL output parameter.
func rpcArguments(args ...any) (b []byte) {
	integer := tds.TypeInfo{ID: tds.TypeIntN, Size: 4}
	for _, arg := range args {
		switch v := arg.(type) {
		case nil:
			b = append(tds.ParamHeader{Status: tds.ParamByRef, Type: integer}.Append(b), 0)
		case int32:
			b = binary.LittleEndian.AppendUint32(append(tds.ParamHeader{Type: integer}.Append(b), 4), uint32(v))
		case string:
			text := tds.AppendUTF16(nil, v)
			if len(text) > 8000 {
				b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNText, Size: 1 << 30}}.Append(b)
				b = append(binary.LittleEndian.AppendUint32(b, uint32(len(text))), text...)
				continue
			}
			b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}}.Append(b)
			b = append(binary.LittleEndian.AppendUint16(b, uint16(len(text))), text...)
		}
	}
	return b
}

// call runs a system procedure with rpcArguments, and returns its first output.
func (c observedClient) call(proc tds.ProcID, status tds.Status, args ...any) (handle int32) {
	c.t.Helper()
	if err := c.RPC(tds.RPCHeader{ProcID: proc}, rpcArguments(args...), status); err != nil {
		c.t.Fatal(err)
	}
	r, err := c.Read()
	if err != nil || r.Err() != nil {
		c.t.Fatal(proc, err, r.Err())
	}
	if i := slices.IndexFunc(r.Tokens, func(t tdstest.Token) bool { return t.Kind == tds.TokenReturnValue }); i >= 0 {
		v, err := tds.DecodeReturnValue(r.Tokens[i].Body, c.Version, false)
		if err != nil {
			c.t.Fatal(err)
		}
		handle, _ = v.Int()
	}
	return handle
}

func TestReportFollowsHandlesAndResets(t *testing.T) {
	t.Parallel()
	n, _ := observingNode(t, func(*configs.Config) {})
	c := dialObserved(t, n, tds.Login7{})
	expect := func(after string, needed int) {
		t.Helper()
		if got := resetReport(t, n).Buckets[0].Needed; got != needed {
			t.Errorf("after %s, %d connections are needed, want %d", after, got, needed)
		}
	}
	lock := c.call(tds.ProcPrepare, 0, nil, "", "EXEC sp_getapplock 'a', 'Shared', 'Session'")
	unlock := c.call(tds.ProcPrepare, 0, nil, "", "EXEC sp_releaseapplock 'a', 'Session'")
	expect("preparing", 0)
	c.call(tds.ProcExecute, 0, lock)
	expect("a prepared lock", 1)
	c.call(tds.ProcExecute, 0, unlock)
	expect("its release", 0)

	const static, readOnly = int32(8), int32(1)
	cursor := c.call(tds.ProcCursorOpen, 0, nil, "SELECT 1 AS a", static, readOnly, nil)
	expect("opening a cursor", 1)
	c.call(tds.ProcCursorClose, 0, cursor)
	expect("closing it", 0)

	c.call(tds.ProcExecute, 0, lock)
	c.call(tds.ProcExecuteSQL, tds.StatusReset, "SELECT 1")
	expect("a reset", 0)
}

// Drivers with autocommit off always have a transaction open.
func TestReportIgnoresEmptyTransactions(t *testing.T) {
	t.Parallel()
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		n, _ := observingNode(t, func(*configs.Config) {})
		c := dialObserved(t, n, tds.Login7{Version: version, CltIntName: "DB-Library"})
		for _, step := range []struct {
			text   string
			needed int
		}{{"BEGIN TRAN", 0}, {"SELECT @@SPID", 1}, {"IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", 0}, {"SELECT @@SPID", 1}, {"BEGIN TRAN", 1}} {
			if r, err := c.Query(step.text); err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			if got := resetReport(t, n).Buckets[0].Needed; got != step.needed {
				t.Errorf("TDS %v, after %s: %d connections are needed, want %d", version, step.text, got, step.needed)
			}
		}
	}
}

func TestReportCountsLoginsThatCannotBePooled(t *testing.T) {
	t.Parallel()
	n, _ := observingNode(t, func(*configs.Config) {})
	dialObserved(t, n, tds.Login7{AppName: "legacy", AtchDBFile: "app1.mdf"}).call(tds.ProcExecuteSQL, 0, "SELECT 1")
	r := resetReport(t, n)
	if b := r.Buckets[0]; b.Needed != 1 || b.PinnedClients != 1 || !slices.Equal(findingsOf(r, "legacy"), []string{"attached_database_file:"}) {
		t.Errorf("%+v", b)
	}
}
