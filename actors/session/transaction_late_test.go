package session

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// summarizeResponse formats a response's transaction changes, errors and rows.
func summarizeResponse(r tdstest.Response) string {
	var b strings.Builder
	payload := string(r.Message.Payload)
	for _, tk := range r.Tokens {
		if tk.Kind == tds.TokenEnvChange {
			fmt.Fprint(&b, "env ", tk.Body[0], " ")
			payload = strings.Replace(payload, string(tk.Body), "", 1) // descriptors differ between the compared clients
		}
	}
	fmt.Fprint(&b, errorNumbers(r), r.Rows)
	if i := strings.IndexByte(payload, byte(tds.TokenColMetadata)); i >= 0 && len(r.Errors()) == 0 {
		fmt.Fprintf(&b, " % x", payload[i:])
	}
	return b.String()
}

// A client with deferred transactions gets the same responses as a directly connected one, for any
// sequence of requests.
func TestLateBeginRandom(t *testing.T) { inVirtualTime(t, testLateBeginRandom) }

func testLateBeginRandom(t *testing.T) {
	n, _, _ := startPrepared(t, 2)
	_, other, _ := startPrepared(t, 3) // a separate server, because writers would block each other
	texts := []string{
		"SELECT @@TRANCOUNT", "SELECT @@TRANCOUNT", "SELECT COUNT(*) FROM %s", "INSERT %s VALUES (1)", "INSERT %s VALUES (1)", "DELETE %s",
		"SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID", "SELECT 1/0", "SELECT * FROM nothing",
		"BEGIN TRAN", "COMMIT", "ROLLBACK", "SAVE TRAN s", "ROLLBACK TRAN s", "COMMIT BEGIN TRAN", "SET XACT_ABORT ON", "SET XACT_ABORT OFF",
		"SET IMPLICIT_TRANSACTIONS ON", "SET IMPLICIT_TRANSACTIONS OFF", "CREATE TABLE #t (a int)", "DROP TABLE #t", "SELECT 1 IF @@TRANCOUNT > 0 ROLLBACK SELECT 2",
	}
	// Another client runs these batches in between, to leave state on the backends.
	marks := []string{"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET XACT_ABORT ON", "SET XACT_ABORT OFF", "SELECT 1"}
	names := []string{"", "", "", "t", "s", strings.Repeat("long", 9)}
	manager := []tds.TransMgrType{tds.TMBegin, tds.TMBegin, tds.TMBegin, tds.TMCommit, tds.TMCommit, tds.TMRollback, tds.TMSave}
	for _, library := range []string{"", dbLibrary} {
		for seed := range uint64(rounds(30)) {
			r := rand.New(rand.NewPCG(seed, 7))
			cfg := credentials()
			cfg.Login.CltIntName = library
			alone := dial(t, other.Addr().String())
			if err := alone.Connect(cfg); err != nil {
				t.Fatal(err)
			}
			pair, noise := [2]*tdstest.Client{alone, n.connect(cfg)}, n.connect(credentials())
			tables := [2]string{"alone" + library[:min(len(library), 2)] + strconv.FormatUint(seed, 10), "shared" + library[:min(len(library), 2)] + strconv.FormatUint(seed, 10)}
			for i, c := range pair {
				query(t, c, "CREATE TABLE "+tables[i]+" (a int)")
			}
			var done []string
			for range 40 {
				typ, status := tds.PacketSQLBatch, tds.Status(0)
				var m tds.TransMgr
				text := texts[r.IntN(len(texts))]
				what := text
				if r.IntN(2) == 0 {
					typ = tds.PacketTransMgr
					m = tds.TransMgr{Type: manager[r.IntN(len(manager))], Name: names[r.IntN(len(names))]}
					if m.Type == tds.TMBegin {
						m.Isolation = byte(r.IntN(6) * r.IntN(2))
					}
					if (m.Type == tds.TMCommit || m.Type == tds.TMRollback) && r.IntN(2) == 0 {
						m.BeginNext, m.Isolation, m.NextName = true, byte(r.IntN(6)*r.IntN(2)), names[r.IntN(3)]
					}
					what = fmt.Sprintf("%+v", m)
				}
				if r.IntN(12) == 0 {
					status = []tds.Status{tds.StatusReset, tds.StatusResetSkipTran}[r.IntN(2)]
					what += fmt.Sprint(", reset ", status)
				}
				outside := r.IntN(15) == 0 || status == tds.StatusReset && r.IntN(2) == 0
				if outside {
					what += ", outside"
				}
				if r.IntN(3) == 0 {
					query(t, noise, marks[r.IntN(len(marks))])
				}
				var got [2]string
				for i, c := range pair {
					d := c.Transaction
					if outside {
						d = 0
					}
					var b []byte
					if typ == tds.PacketTransMgr {
						m.Headers.Transaction = d
						b = m.Append(nil, c.Version)
					} else {
						b = tds.SQLBatch{Headers: tds.AllHeaders{Transaction: d}, Text: strings.ReplaceAll(text, "%s", tables[i])}.Append(nil, c.Version)
					}
					if err := c.Send(typ, status, b); err != nil {
						t.Fatal(err)
					}
					resp, err := c.Read()
					if err != nil {
						t.Fatalf("%v after %q: %v", what, done, err)
					}
					got[i] = fmt.Sprint(summarizeResponse(resp), " open: ", c.Transaction != 0)
				}
				if got[0] != got[1] {
					t.Fatalf("%q seed %d: %s: alone\n%s\nshared\n%s\nafter\n%s", library, seed, what, got[0], got[1], strings.Join(done, "\n"))
				}
				done = append(done, what+"  "+got[0])
			}
			for _, c := range append(pair[:], noise) {
				_ = c.Close()
			}
		}
	}
	n.awaitNoClients()
}
