package verify

import (
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestCostOfKnownSamples(t *testing.T) {
	const ms = time.Millisecond
	s := samples{
		login: 8 * ms, databases: 2500,
		select1: []time.Duration{90 * ms, ms, ms / 2}, reset: []time.Duration{3 * ms / 2}, resetUse: []time.Duration{2 * ms},
		catalog: map[roundtrip.Kind][]repeated{
			roundtrip.CatalogStamp:       {{11 * ms, 9 * ms}, {31 * ms, 2 * ms}},
			roundtrip.CatalogDefinitions: {{11 * ms, 3 * ms}},
			roundtrip.CatalogDigest:      {{21 * ms, 4 * ms}, {41 * ms, 5 * ms}},
			roundtrip.CatalogSearch:      {{101 * ms, 50 * ms}},
			roundtrip.CatalogSchema:      {{2 * ms, ms}},
		},
	}
	// 60 ms for each database, and 140 ms for each distinct set of code.
	if got, want := *s.cost().ColdStart, (ColdStart{2500, 20_000, 150_140, 500_000, 2500}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	var out strings.Builder
	Printer{Out: &out}.printCost(Report{Cost: s.cost()})
	const want = `COST    Round trips, and their ratio to SELECT 1:
          SELECT 1                 1.00 ms    1.0x
          with a reset             1.50 ms    1.5x
          reset and USE            2.00 ms    2.0x
          login                    8.00 ms    8.0x
          catalog-changes         31.00 ms   31.0x  again     2.00 ms    2.0x
          catalog-definitions     11.00 ms   11.0x  again     3.00 ms    3.0x
          catalog-digest          41.00 ms   41.0x  again     5.00 ms    5.0x
          catalog-search         101.00 ms  101.0x  again    50.00 ms   50.0x
        Added latency per request: 0.50 ms after a client with the same login and database, or up to 9.00 ms if either differs and the pool is full. With pool.share_databases, another database adds 2.00 ms. The network hop to Sluice is extra.
        A login per tenant, for an assumed 2500 logins on 50 connections: at most 5092 calls per second. Every 100 calls per second cause 98 logins, which use up to 0.8 of the server's CPU cores. To avoid them, allow a connection for each active login, or map tenants to a common login; see docs/sizing.md.
        Cold start of a node, estimated for 2500 databases: catalog queries take 2m30s in total with equal code, or 8m20s if all code differs. Allow 20s for 2500 logins.
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}

	shared := s
	shared.databases = 1
	shared.sqlLogins = 100
	shared.login = 150 * ms
	if c := shared.cost(); c.ColdStart.Logins != 15_000 || c.LoginPerTenant.Assumed || c.LoginPerTenant.Busy != 7.5 || int(c.LoginPerTenant.MaxCalls) != 653 {
		t.Errorf("100 logins in one database: %+v, %+v", c.ColdStart, c.LoginPerTenant)
	}

	delete(s.catalog, roundtrip.CatalogDigest)
	if c := s.cost().ColdStart; c.EqualCode != 350_000 || c.DifferentCode != 350_000 {
		t.Errorf("without a digest, every database is searched: %+v", c)
	}
	delete(s.catalog, roundtrip.CatalogSearch)
	if c := s.cost().ColdStart; c != nil {
		t.Errorf("an estimate without the search: %+v", c)
	}
}

// Each timed catalog query has a text that the server has not seen, and is sent exactly twice.
func TestMeasureCost(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	var mu sync.Mutex
	sent := map[string]int{}
	comment := string(tds.AppendUTF16(nil, " */"))
	s = relay(t, s, violation{request: func(m *tds.Message, _ tds.Version) {
		mu.Lock()
		defer mu.Unlock()
		if strings.Contains(string(m.Payload), comment) {
			sent[string(m.Payload)]++
		}
	}})
	for range 2 {
		c, err := measureCost(t.Context(), s, options())
		if err != nil {
			t.Fatal(err)
		}
		kinds := -1 // only Babelfish gets CatalogTextStamp
		for kind := range roundtrip.Kinds() {
			if kind.Sender() == roundtrip.ByCatalog {
				kinds++
			}
		}
		if len(c.Catalog) != kinds || len(c.Notes) > 0 || c.ResetUse.Millis == 0 || c.ColdStart == nil || c.ColdStart.Databases != 2 {
			t.Errorf("%+v, cold start %+v", c, c.ColdStart)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for _, n := range sent {
		if n != 2 {
			t.Errorf("a query was sent %d times", n)
		}
	}
	if len(sent) == 0 {
		t.Error("no query had a comment")
	}
}

func TestMeasureCostWithoutUse(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	c, err := measureCost(t.Context(), relay(t, s, violation{request: replaceBatch("USE master", "USE absent")}), options())
	if err != nil {
		t.Fatal(err)
	}
	if c.ResetUse != (Timing{}) || c.Added.OtherDatabase != 0 || c.ColdStart == nil || len(c.Notes) != 1 || !strings.Contains(c.Notes[0], "change of database") {
		t.Errorf("%+v", c)
	}
}
