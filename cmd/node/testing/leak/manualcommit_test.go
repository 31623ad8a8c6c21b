package leak

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// commitMode is the way in which a driver works with autocommit off.
type commitMode struct {
	name                  string
	version               tds.Version
	off, commit, rollback []dayRequest
}

var commitModes = []commitMode{
	{
		"manager", tds.V74, // ODBC and pytds
		managerRequest(tds.TransMgr{Type: tds.TMBegin}),
		managerRequest(tds.TransMgr{Type: tds.TMCommit, BeginNext: true}),
		managerRequest(tds.TransMgr{Type: tds.TMRollback, BeginNext: true}),
	},
	chainedMode("chained-71", tds.V71),
	implicitMode("implicit", tds.V74),
	implicitMode("implicit-71", tds.V71),
	textMode("text", tds.V74),
	textMode("text-71", tds.V71),
	namedMode("named", tds.V74),
	namedMode("named-71", tds.V71),
}

// dbLibrary is pymssql's library name. A node takes its BEGIN TRAN for the driver's, not the application's.
const dbLibrary = "DB-Library"

func (m commitMode) library() string {
	if strings.HasPrefix(m.name, "text") {
		return dbLibrary
	}
	return ""
}

// implicitMode is that of the JDBC drivers.
func implicitMode(name string, v tds.Version) commitMode {
	return commitMode{name, v, batches("SET IMPLICIT_TRANSACTIONS ON"), batches("IF @@TRANCOUNT > 0 COMMIT TRAN"), batches("IF @@TRANCOUNT > 0 ROLLBACK TRAN")}
}

// textMode is that of pymssql.
func textMode(name string, v tds.Version) commitMode {
	return commitMode{name, v, batches("BEGIN TRAN"), batches("COMMIT TRAN", "BEGIN TRAN"), batches("ROLLBACK TRAN", "BEGIN TRAN")}
}

// namedMode is that of an application that manages its transactions in SQL text. Its ROLLBACK has no
// name, because some cases replace the transaction with an unnamed one.
func namedMode(name string, v tds.Version) commitMode {
	const begin = "BEGIN TRAN Edit"
	return commitMode{name, v, batches(begin), batches("COMMIT TRAN Edit", begin), batches("ROLLBACK TRAN", begin)}
}

// chainedMode is that of the FreeTDS ODBC driver before TDS 7.2.
func chainedMode(name string, v tds.Version) commitMode {
	return commitMode{
		name, v, batches("BEGIN TRANSACTION"),
		batches("IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION"), batches("IF @@TRANCOUNT > 0 ROLLBACK BEGIN TRANSACTION"),
	}
}

func managerRequest(m tds.TransMgr) []dayRequest {
	r := requestOf(fmt.Sprint("transaction manager ", m.Type), func(c *tdstest.Client, _ int) error { return c.TransMgr(m) })
	r.chained = m.BeginNext
	return []dayRequest{r}
}

func batches(texts ...string) (requests []dayRequest) {
	for _, text := range texts {
		r := batchOf("%s", text)
		r.chained = strings.HasSuffix(text, " BEGIN TRANSACTION")
		requests = append(requests, r)
	}
	return requests
}

// chainedOutcome describes the response to a chained request, apart from the number of its DONE
// tokens. A node sends one, and the emulator two.
func chainedOutcome(r *tdstest.Response) string {
	var changes []byte
	for _, k := range r.Tokens {
		if k.Kind == tds.TokenEnvChange {
			changes = append(changes, k.Body[0])
		}
	}
	done, _ := r.Done()
	return fmt.Sprintf("ENVCHANGE %v, errors %v, status %#x", changes, r.Errors(), done.Status)
}

// checkDescriptor checks that a response ends the transaction under the descriptor that the client knows.
func checkDescriptor(r *tdstest.Response, known uint64) error {
	for _, how := range []tds.EnvType{tds.EnvCommitTransaction, tds.EnvRollbackTransaction} {
		if ends := r.EnvChanges(how); known != 0 && len(ends) > 0 && ends[0].Descriptor() != known {
			return fmt.Errorf("transaction %#x ended as %#x", known, ends[0].Descriptor())
		}
	}
	return nil
}
