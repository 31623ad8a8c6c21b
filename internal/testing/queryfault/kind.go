// Package queryfault makes a server fail the node's own queries, and checks the result against a direct connection.
// A test's relay passes each message through an Injector. Each Script is a program that makes the node send certain
// kinds of queries, and Coverage shows that every kind has failed, both with and without a rollback.
package queryfault

import (
	"bytes"
	"regexp"
	"slices"
	"sync"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// batchKinds recognizes the node's batches. The first match applies. CatalogReads stands for all catalog queries in a
// client's transaction, because one function sends them.
var batchKinds = []struct {
	kind roundtrip.Kind
	text *regexp.Regexp
}{
	{0, regexp.MustCompile(`CLOSE ALL SYMMETRIC KEYS`)}, // the cleanup of a connection that no client holds
	{roundtrip.SaveAndEnd, regexp.MustCompile(`^/\* sluice: release read-only transaction \*/ DECLARE @rows`)},
	{roundtrip.EndReadOnly, regexp.MustCompile(`^/\* sluice: (release read-only|roll back )`)},
	{roundtrip.CatalogReads, regexp.MustCompile(`^EXEC sp_executesql N'.*SET NO_BROWSETABLE OFF EXEC sp_executesql`)},
	{roundtrip.BeginAheadReported, regexp.MustCompile(`^BEGIN TRANSACTION.*\nIF @@TRANCOUNT = 1 PRINT`)},
	{roundtrip.SetupBeginReported, regexp.MustCompile(`\nIF @@TRANCOUNT = 1 PRINT`)},
	{roundtrip.SetupBegin, regexp.MustCompile(`\nBEGIN TRANSACTION`)},
	{roundtrip.BeginImplicit, regexp.MustCompile(`^(BEGIN TRANSACTION IF @@TRANCOUNT > 1|IF @@OPTIONS & 2 = 0 BEGIN)`)},
	{roundtrip.BeginBatch, regexp.MustCompile(`^BEGIN TRANSACTION( \[.*)?$`)},
	{roundtrip.RollBackSpare, regexp.MustCompile(`^IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION$`)},
	{roundtrip.EnterDatabase, regexp.MustCompile(`^USE \S+$`)},
	{roundtrip.IsolationLevel, regexp.MustCompile(`^SET TRANSACTION ISOLATION LEVEL [A-Z ]+;?\s*$`)},
	{roundtrip.EmptyBatch, regexp.MustCompile(`^IF 1 = 0 SELECT 1$`)},
	{roundtrip.SessionVisibility, regexp.MustCompile(`^SELECT CASE WHEN HAS_PERMS_BY_NAME\(NULL`)},
	{roundtrip.HiddenDefaults, regexp.MustCompile(`SELECT SIGN\(COUNT\(\*\)\) FROM sys\.default_constraints`)},
	{roundtrip.TranCount, regexp.MustCompile(`^SELECT @@TRANCOUNT$`)},
	{roundtrip.TranCountKept, regexp.MustCompile(`^DECLARE @r int, @n int`)},
	{roundtrip.TransactionID, regexp.MustCompile(`^IF @@TRANCOUNT = 0 SELECT '0\|0'`)},
	{roundtrip.RestoreIdentity, regexp.MustCompile(`DECLARE @i TABLE`)},
	{roundtrip.SaveIdentity, regexp.MustCompile(`^SELECT CONCAT\(@@ROWCOUNT`)},
	{roundtrip.SaveRowCount, regexp.MustCompile(`^SELECT @@ROWCOUNT$`)},
	{roundtrip.SaveLast, regexp.MustCompile(`^SELECT CONCAT\(@@ERROR`)},
	{roundtrip.RestoreError, regexp.MustCompile(`^(RAISERROR\(13001|EXEC \(N'SET XACT_ABORT OFF)`)},
	{roundtrip.PeekRowCount, regexp.MustCompile(`^DECLARE @rows int`)},
	{roundtrip.RestoreRowCount, regexp.MustCompile(`DECLARE @n int SELECT (TOP|@n = 1)`)},
	{roundtrip.ReadBack, regexp.MustCompile(`@@OPTIONS, '\|', @@TEXTSIZE|SELECT CONCAT\(CASE WHEN .*'/'\)`)},
	{roundtrip.ReadBackNarrow, regexp.MustCompile(`(?m)^SELECT CONCAT\(@@DATEFIRST`)},
	{roundtrip.ReadContext, regexp.MustCompile(`(?m)^SELECT (CONTEXT_INFO|SESSION_CONTEXT)\(`)},
	{roundtrip.SetupBatch, regexp.MustCompile(`^(IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION\n)?(SET|USE) `)},
}

// kindOf returns the kind of a message that no client has sent, or 0 if it is none of those that must fail.
func kindOf(m tds.Message, v tds.Version) roundtrip.Kind {
	switch m.Type {
	case tds.PacketSQLBatch:
		b, _ := tds.DecodeSQLBatch(m.Payload, v)
		return kindOfBatch(b.Text, v)
	case tds.PacketTransMgr:
		switch t, _ := tds.DecodeTransMgr(m.Payload, v); {
		case t.Type != tds.TMBegin:
		case t.Headers.Transaction == 0:
			return roundtrip.BeginRequest
		default:
			return roundtrip.BeginNested
		}
	case tds.PacketRPC:
		switch {
		case calls(m, v, tds.ProcPrepare):
			return roundtrip.PrepareStatements
		case calls(m, v, tds.ProcUnprepare):
			return roundtrip.UnprepareStatements
		}
	}
	return 0
}

func kindOfBatch(text string, v tds.Version) roundtrip.Kind {
	for _, b := range batchKinds {
		switch {
		case !b.text.MatchString(text):
		case b.kind == roundtrip.BeginBatch && v.AtLeast(tds.V72):
			return roundtrip.BeginAhead
		default:
			return b.kind
		}
	}
	return 0
}

func calls(m tds.Message, v tds.Version, proc tds.ProcID) bool {
	headers, _ := tds.DecodeAllHeaders(m.Payload, v)
	return bytes.HasPrefix(m.Payload[headers.Size:], []byte{0xFF, 0xFF, byte(proc), 0}) // MS-TDS 2.2.6.6
}

// Kinds returns the kinds of queries that the node sends on a client's connection. A cancel is not a query.
func Kinds() []roundtrip.Kind {
	return slices.DeleteFunc(slices.Collect(roundtrip.Kinds()), func(k roundtrip.Kind) bool {
		return k == roundtrip.Attention || k.Sender() != roundtrip.BySession && k != roundtrip.CatalogReads
	})
}

// Coverage records the failures that have occurred. It is safe for concurrent use.
type Coverage struct{ seen sync.Map }

// Add records the queries that a fault has failed.
func (c *Coverage) Add(f Fault, failed []roundtrip.Kind) {
	for _, k := range failed {
		c.seen.Store(describe(k, f.RollsBack), true)
	}
}

// Has reports whether the first failure of f has occurred.
func (c *Coverage) Has(f Fault) bool {
	_, ok := c.seen.Load(describe(f.Kind, f.RollsBack))
	return ok
}

// Missing describes the failures that have not occurred.
func (c *Coverage) Missing() (all []string) {
	for _, k := range Kinds() {
		for _, rollsBack := range []bool{false, true} {
			if !c.Has(Fault{Kind: k, RollsBack: rollsBack}) {
				all = append(all, describe(k, rollsBack))
			}
		}
	}
	return all
}

func describe(k roundtrip.Kind, rollsBack bool) string {
	if rollsBack {
		return k.String() + " with a rollback"
	}
	return k.String() + " without a rollback"
}
