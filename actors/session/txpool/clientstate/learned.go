package clientstate

import (
	"cmp"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/actors/session/txpool/forecast"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/analysis/statement"
)

// Habits is what a node has learned about the applications of a bucket. Learning a habit can cost a client its
// request, so habits must outlast every reload. Each table is bounded. The zero value is ready for concurrent use.
type Habits struct {
	Setups forecast.Pools // which setups the clients need
	// Names is the table of the whole node. If it is nil, the bucket has its own.
	Names *namehabits.Table

	ownNames        namehabits.Table
	valuesReadByApp loginvalues.Habits[application, statement.Effects] // which earlier values each application reads
	// tablesAfterRollback has the #tables, in lower case, that a request may use after a ROLLBACK. The name alone
	// counts, because the tenants of one application may each have their own login.
	tablesAfterRollback loginvalues.Habits[string, uint8]
}

func (h *Habits) names() *namehabits.Table { return cmp.Or(h.Names, &h.ownNames) }

// ExpectReads records that the client's application reads values of earlier requests; see lastvalues.Client.Expect.
func (s *State) ExpectReads(habits statement.Effects) { s.shareReads(habits) }

// application identifies clients that probably run the same code.
type application struct{ user, name string }

// ServerFacts is what clients' requests have shown about a bucket's server. The zero value is ready for
// concurrent use.
type ServerFacts struct {
	TableChecks   tablestore.Checks // each names its server, so Forget keeps them
	TablePressure tablestore.Pressure

	readBacks      readBacks
	levelAtReset   atomic.Int32 // whether resets keep the isolation level; see levelUntested
	narrowReadBack atomic.Bool  // read back only the needed options; see query.Prober.ReadBack
	refusedResets  atomic.Uint32
}

// ResetRefused records that the server has refused a reset.
func (f *ServerFacts) ResetRefused() { f.refusedResets.Add(1) }

// RefusedResets returns a number that changes whenever the server refuses a reset.
func (f *ServerFacts) RefusedResets() uint32 { return f.refusedResets.Load() }

// Forget discards all facts, also for connected clients. Call it when the bucket gets another server.
func (f *ServerFacts) Forget() {
	f.readBacks.get().Clear()
	f.levelAtReset.Store(levelUntested)
	f.narrowReadBack.Store(false)
}

// readBacks is the serverstate.Cache of a bucket, made on first use.
type readBacks struct {
	once  sync.Once
	seed  maphash.Seed
	cache *serverstate.Cache
}

func (b *readBacks) get() *serverstate.Cache {
	b.once.Do(func() { b.seed, b.cache = maphash.MakeSeed(), serverstate.NewCache() })
	return b.cache
}
