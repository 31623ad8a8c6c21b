package session

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/savedstats"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pinningTables turns saved tables off, for tests that use a #table as their pin.
func pinningTables(o *setup) { o.transaction.Raised |= statement.SetOf(statement.TempTable) }

// createCart leaves a #table whose identity counter is higher than its last row.
const createCart = "CREATE TABLE #cart (id int IDENTITY(10, 5) PRIMARY KEY, item nvarchar(20) NOT NULL) " +
	"INSERT #cart VALUES ('secret-a'), ('secret-b'), ('gone') DELETE #cart WHERE item = 'gone'"

const cartIsIntact = "(SELECT SUM(id) FROM #cart WHERE item LIKE 'secret-%') = 25 AND (SELECT COUNT(*) FROM #cart) = 2"

// tableRig is a node with a client that has #tables, and another that competes for its connection.
type tableRig struct {
	*node
	t        *testing.T
	server   *sandbox.Server
	c, other *tdstest.Client
}

func startTables(t *testing.T, v tds.Version, limit int, change ...func(*setup)) *tableRig {
	t.Helper()
	n, srv, _ := startPrepared(t, limit, change...)
	query(t, connectDirectly(t, srv), createStock)
	r := &tableRig{node: n, t: t, server: srv}
	r.c, r.other = n.connect(credentialsFor(v)), n.connect(credentialsFor(v))
	return r
}

func credentialsFor(v tds.Version) tdstest.ClientConfig {
	cfg := credentials()
	cfg.Login.Version, cfg.Login.OptionFlags2 = v, tds.LoginODBC
	return cfg
}

// inBothVersions runs a test in virtual time, with and without announcements of transactions.
func inBothVersions(t *testing.T, test func(*testing.T, tds.Version)) {
	t.Parallel()
	for name, v := range map[string]tds.Version{"7.1": tds.V71, "7.4": tds.V74} {
		t.Run(name, virtual(func(t *testing.T) { test(t, v) }))
	}
}

func (n *node) tableStats() *savedstats.Bucket {
	return &n.srv.Routing.Load().Buckets["b1"].Metrics.SavedTables
}

// displace gives the pool's only connection to the other client, which must see no table.
func (r *tableRig) displace() {
	r.t.Helper()
	expectTrue(r.t, r.other, "OBJECT_ID('tempdb..#cart') IS NULL")
	synctest.Wait()
}

// expectCounts checks the numbers of saved clients, saves and restores.
func (r *tableRig) expectCounts(clients, saves, restores int64) {
	r.t.Helper()
	synctest.Wait()
	s := r.tableStats()
	if got, want := [3]int64{s.Clients.Load(), s.Saves.Load(), s.Restores.Load()}, [3]int64{clients, saves, restores}; got != want {
		r.t.Errorf("saved clients, saves and restores are %v, want %v; failures: %v, %s", got, want, s.Failures(), r.whyPinned())
	}
}

// whyPinned returns the reasons for which clients' tables are not saved.
func (n *node) whyPinned() (why string) {
	for _, c := range n.srv.sessions.conns() {
		why += c.Pins.Snapshot().Tables().WhyNotSaved
	}
	return why
}

func (r *tableRig) expectPinnedFor(reason string) {
	r.t.Helper()
	synctest.Wait()
	if why := r.whyPinned(); !strings.HasPrefix(why, reason) || r.tableStats().Clients.Load() != 0 {
		r.t.Errorf("the reason is %q, want %q; %d clients are saved", why, reason, r.tableStats().Clients.Load())
	}
}

// outcomeOf runs a batch, and returns its values and errors.
func outcomeOf(t *testing.T, c *tdstest.Client, v tds.Version, text string) string {
	t.Helper()
	r, err := c.Query(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	decoded, err := tds.DecodeResponse(r.Message.Payload, v, false)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	outcome := fmt.Sprint(errorNumbers(r), decoded.Count)
	for _, set := range decoded.Sets {
		for row := range set.Rows() {
			outcome += fmt.Sprintf(" %x", tds.AppendBulkRow(nil, row))
		}
	}
	return outcome
}
