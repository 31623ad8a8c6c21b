package verify

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Cost is what transaction pooling adds on a server. Durations are in milliseconds.
type Cost struct {
	Select1        Timing        `json:"select_1"`
	Reset          Timing        `json:"reset"`              // SELECT 1 with a reset
	ResetUse       Timing        `json:"reset_use,omitzero"` // zero if the server rejects USE
	Login          Timing        `json:"login"`
	Added          AddedLatency  `json:"added_latency"`
	LoginPerTenant LoginLoad     `json:"login_per_tenant"`
	Catalog        []CatalogCost `json:"catalog_queries"`
	// ColdStart is nil if one of the catalog queries that it needs could not be measured.
	ColdStart *ColdStart `json:"cold_start,omitempty"`
	Notes     []string   `json:"notes,omitempty"` // what is missing or understated, and why
}

// Timing is the duration of a round trip.
type Timing struct {
	Millis float64 `json:"ms"`
	Ratio  float64 `json:"ratio"` // the duration as a multiple of that of SELECT 1
}

// AddedLatency is how much longer a request takes on a connection that another client used last.
type AddedLatency struct {
	SameDatabase  float64 `json:"same_database_ms"`
	OtherDatabase float64 `json:"other_database_ms,omitempty"` // with pool.share_databases
	// OtherLogin is the time to replace the connection. Without pool.share_databases, it also applies
	// to another database.
	OtherLogin float64 `json:"other_login_ms"`
}

// LoginLoad is the cost of giving each tenant its own SQL login, if all tenants send requests equally often.
type LoginLoad struct {
	Tenants     int     `json:"tenants"`
	Assumed     bool    `json:"assumed"` // Tenants is an example, because few logins are visible
	Connections int     `json:"connections"`
	Share       float64 `json:"share"` // the fraction of calls that need a login
	MaxCalls    float64 `json:"max_calls_per_second"`
	// Busy is how many logins are in progress at 100 calls per second.
	Busy float64 `json:"busy_per_100_calls"`
}

// The pool for which LoginLoad is estimated.
const (
	exampleConnections = 50
	exampleTenants     = 2500
)

// CatalogCost has the timings of the slowest catalog query of one kind. Only the first execution
// includes the compilation.
type CatalogCost struct {
	ID     string `json:"id"` // the ID of the check for this kind of query
	First  Timing `json:"first"`
	Second Timing `json:"second"`
}

// ColdStart estimates the server's work when a new node uses every database once.
type ColdStart struct {
	Databases     int     `json:"databases"`
	Logins        float64 `json:"logins_ms"`
	EqualCode     float64 `json:"equal_code_ms"`     // the catalog queries, if all databases have the same code
	DifferentCode float64 `json:"different_code_ms"` // the catalog queries, if no two databases have the same code
	LoginCount    int     `json:"logins"`            // one for each database or SQL login, whichever are more
}

// samples are the measurements from which a Cost is computed.
type samples struct {
	login                    time.Duration
	select1, reset, resetUse []time.Duration
	catalog                  map[roundtrip.Kind][]repeated // in the order in which storedcode.Try sent them
	databases                int                           // 0 if unknown
	sqlLogins                int                           // the enabled SQL logins that this login can see
	notes                    []string
}

// repeated has the durations of a query's first and second execution.
type repeated struct{ first, second time.Duration }

// coldStartKinds returns the kinds of catalog queries that a database's first use causes.
func coldStartKinds() []roundtrip.Kind {
	return []roundtrip.Kind{roundtrip.CatalogStamp, roundtrip.CatalogDefinitions, roundtrip.CatalogDigest, roundtrip.CatalogSearch}
}

func (s samples) cost() *Cost {
	base := max(median(s.select1), time.Microsecond) // a coarse clock can measure 0
	timing := func(d time.Duration) Timing { return Timing{millis(d), float64(d*100/base) / 100} }
	c := &Cost{
		Select1: timing(base), Reset: timing(median(s.reset)), ResetUse: timing(median(s.resetUse)), Login: timing(s.login),
		// The reset is a bit in the client's own request, whereas USE needs a round trip before it.
		Added:          AddedLatency{millis(max(median(s.reset)-base, 0)), millis(median(s.resetUse)), millis(s.reconnectTime(base))},
		LoginPerTenant: s.loginLoad(base),
		Catalog:        []CatalogCost{}, ColdStart: s.coldStart(base), Notes: s.notes,
	}
	for kind := range roundtrip.Kinds() {
		if len(s.catalog[kind]) > 0 {
			q := s.slowest(kind)
			c.Catalog = append(c.Catalog, CatalogCost{queryCheckID(kind), timing(q.first), timing(q.second)})
		}
	}
	return c
}

// reconnectTime is the time to close a connection, which takes a round trip, and to open another.
func (s samples) reconnectTime(roundTrip time.Duration) time.Duration { return roundTrip + s.login }

func (s samples) loginLoad(roundTrip time.Duration) LoginLoad {
	l := LoginLoad{Tenants: s.sqlLogins, Connections: exampleConnections, Assumed: s.sqlLogins <= exampleConnections}
	if l.Assumed {
		l.Tenants = exampleTenants
	}
	l.Share = 1 - float64(l.Connections)/float64(l.Tenants)
	l.MaxCalls = float64(l.Connections) / (l.Share*s.reconnectTime(roundTrip).Seconds() + roundTrip.Seconds())
	l.Busy = 100 * l.Share * s.login.Seconds()
	return l
}

func (s samples) slowest(kind roundtrip.Kind) (slowest repeated) {
	for _, q := range s.catalog[kind] {
		if q.first >= slowest.first {
			slowest = q
		}
	}
	return slowest
}

// coldStart estimates the server's work when a new node uses every database once. It uses the times of first
// executions, because each database compiles its own plans. From each it subtracts network, the duration of SELECT 1.
func (s samples) coldStart(network time.Duration) *ColdStart {
	if s.databases == 0 || slices.ContainsFunc(coldStartKinds(), func(k roundtrip.Kind) bool { return k != roundtrip.CatalogDigest && len(s.catalog[k]) == 0 }) {
		return nil
	}
	work := func(q repeated) time.Duration { return max(q.first-network, 0) }
	perDatabase := work(s.slowest(roundtrip.CatalogStamp)) + work(s.slowest(roundtrip.CatalogDefinitions)) + work(s.slowest(roundtrip.CatalogTextStamp))
	perCode := work(s.slowest(roundtrip.CatalogSearch))
	// Without the digest query, databases cannot share the analysis of equal code.
	if digest := s.catalog[roundtrip.CatalogDigest]; len(digest) == 0 {
		perDatabase, perCode = perDatabase+perCode, 0
	} else {
		perDatabase += work(digest[0])
		for _, manifest := range digest[1:] {
			perCode += work(manifest)
		}
	}
	n := time.Duration(s.databases)
	logins := max(s.databases, s.sqlLogins)
	return &ColdStart{s.databases, millis(time.Duration(logins) * s.login), millis(n*perDatabase + perCode), millis(n * (perDatabase + perCode)), logins}
}

func median(all []time.Duration) time.Duration {
	if len(all) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(all))[len(all)/2]
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
