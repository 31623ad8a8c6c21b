package clientstate

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/internal/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/internal/txpool/serverstate"
	"sluice.internal/sluice.git/actors/statement"
)

// Login is a client's identity, and the session properties from the server's login response.
type Login struct {
	serversession.Login
	Policy   *Policy
	Key      backend.Key
	Own      loginvalues.Own
	Recovers bool // the server reports session state changes (session recovery)
	Mapped   bool // the server gets a configured login instead of the client's
}

// Policy is the configuration and the observations that the clients of a bucket share.
type Policy struct {
	// Silenced are reasons that do not pin. Raised are kinds of requests that pin although their
	// state could be restored; see State.Raised.
	Silenced, Raised statement.ReasonSet
	IdentityHold     time.Duration
	// AlwaysAsks and NeverAsks override the detection of servers that do not announce transactions.
	AlwaysAsks, NeverAsks bool
	PinsUnseen            bool // the operator wants unreadable code to pin, so no backend is reclaimed
	// Warn logs that a backend did not match one of its client's login values.
	Warn func(text string, key *backend.Key)

	readBacks       readBacks
	levelAtReset    atomic.Int32 // whether resets keep the isolation level; see levelUntested
	narrowReadBack  atomic.Bool  // read back only the needed options; see query.Prober.ReadBack
	valueUsers      loginvalues.Users
	columnWarnings  loginvalues.Habits[backend.Key, statement.LoginValues]
	valuesReadByApp loginvalues.Habits[application, statement.Effects] // which earlier values each application reads
}

// application identifies clients that probably run the same code.
type application struct{ user, name string }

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
