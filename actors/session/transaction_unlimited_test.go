package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// beyondTheLimit is longer than the shortest limit of an extended wait with ignores_errors, which is a second.
const beyondTheLimit = 1500 * time.Millisecond

func TestIgnoresErrorsLiftsTheLimitOfAWait(t *testing.T) {
	t.Parallel()
	presumePause := func(n *node) (end func()) {
		n.srv.DoubtPauses(func() bool { return true })
		return func() { n.srv.DoubtPauses(nil) }
	}
	for name, tc := range map[string]struct {
		before string
		pooled bool
		block  func(*node) (end func())
	}{
		"queue":                           {"SELECT 1", true, (*node).occupy},
		"presumed pause":                  {"SELECT 1", true, presumePause},
		"presumed pause, pinned":          {"CREATE TABLE #t (a int)", true, presumePause},
		"presumed pause, session pooling": {"SELECT 1", false, presumePause},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1, func(o *setup) {
				o.transaction.ExtensionLimit = time.Nanosecond
				if !tc.pooled {
					o.transaction = nil
				}
			})
			n.setIgnoresErrors(true)
			c := n.connect(credentials())
			query(t, c, tc.before)
			end := tc.block(n)
			n.withQueueTimeout(time.Millisecond, func() {
				sendBatch(t, c, "SET DATEFIRST 3")
				n.awaitExtendedWaits(1)
				pause(beyondTheLimit)
			})
			end()
			readSuccess(t, c)
		}))
	}
}

// blockedRequest is a request that waits from the time it is sent until end is called.
type blockedRequest struct {
	*node
	client *tdstest.Client
	text   string
	end    func()
}

func blockAdmission(t *testing.T) blockedRequest {
	cpu := &scheduler{}
	n, _, _ := startPrepared(t, 1, func(o *setup) { o.admission.Pass = cpu.pass })
	c := n.connect(credentials())
	return blockedRequest{n, c, "SET DATEFIRST 3 SELECT 1", cpu.saturate(n, admission.Request)}
}

// blockLookup uses an incomplete transaction, in which a procedure cannot run before it is read.
func blockLookup(t *testing.T) blockedRequest {
	n, srv, _ := startPrepared(t, 2, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })
	s := skipping{n, t, connectDirectly(t, srv)}
	query(t, s.direct, createStock)
	leave := n.occupy()
	c := s.reader(manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"})
	s.refuse(c, addStock)
	leave() // the lookup needs a connection of its own, or the request would run it
	query(t, s.direct, "CREATE PROCEDURE browse_stock AS "+readStock)
	locked := srv.SetCatalogFault(sandbox.CatalogFault{Block: true})
	n.srv.Routing.Load().Buckets["b1"].Transaction.StoredCode.Changed("db")
	return blockedRequest{n, c, "EXEC browse_stock", locked.Release}
}

func blockWithPause(before string, pooled bool) func(*testing.T) blockedRequest {
	return func(t *testing.T) blockedRequest {
		n, _, _ := startPrepared(t, 1, func(o *setup) {
			if !pooled {
				o.transaction = nil
			}
		})
		n.srv.Routing.Load().Buckets["b1"].PauseWait = generousTimeout
		c := n.connect(credentials())
		query(t, c, before)
		n.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
		return blockedRequest{n, c, "SET DATEFIRST 3 SELECT 1", func() { n.srv.SetPauses(nil) }}
	}
}

func TestIgnoresErrorsAppliesInEveryStageOfAWait(t *testing.T) {
	t.Parallel()
	const before, during, never = "before the wait", "during the wait", "never"
	for stage, tc := range map[string]struct {
		block func(*testing.T) blockedRequest
		cause refusal.Cause // without the key
	}{
		"admission":              {blockAdmission, wait.CPU.Describe().Error},
		"lookup":                 {blockLookup, wait.Lookup.Describe().Error},
		"pause":                  {blockWithPause("SELECT 1", true), refusal.ClientPaused},
		"pause, pinned":          {blockWithPause("CREATE TABLE #t (a int)", true), refusal.ClientPaused},
		"pause, session pooling": {blockWithPause("SELECT 1", false), refusal.ClientPaused},
	} {
		for _, set := range []string{before, during, never} {
			t.Run(stage+", set "+set, virtual(func(t *testing.T) {
				b := tc.block(t)
				b.setIgnoresErrors(set == before)
				sendBatch(t, b.client, b.text)
				pause(time.Second)
				b.setIgnoresErrors(set != never)
				pause(3 * wait.ExtensionLimit)
				if set != never {
					b.awaitExtendedWaits(1)
				}
				b.end()
				var want []int32
				if set == never {
					want = append(want, int32(tc.cause))
				}
				if r, err := b.client.Read(); err != nil || !slices.Equal(errorNumbers(r), want) {
					t.Fatalf("got %v, %v, want the errors %v", r.Errors(), err, want)
				}
				b.awaitExtendedWaits(0)
			}))
		}
	}
}

func TestLimitReturnsWhenIgnoresErrorsIsCleared(t *testing.T) {
	inVirtualTime(t, testLimitReturnsWhenIgnoresErrorsIsCleared)
}

func testLimitReturnsWhenIgnoresErrorsIsCleared(t *testing.T) {
	n, _, _ := startPrepared(t, 1, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })
	n.setIgnoresErrors(true)
	c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, n)
	n.occupy()
	n.withQueueTimeout(time.Millisecond, func() {
		sendBatch(t, c, addStock)
		n.awaitExtendedWaits(1)
	})
	n.setIgnoresErrors(false)
	if r, err := c.Read(); err != nil || len(r.Errors()) != 1 || r.Errors()[0].Number != int32(refusal.QueueTimeout) {
		t.Fatalf("got %v, %v", r.Errors(), err)
	}
}
