package fleet

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/redisledger"
)

// sharedLedger is the ledger of a fleet, in a store that all its nodes reach.
type sharedLedger interface {
	keeper.Ledger
	// Renewals returns the same ledger on connections that only the keeper uses, so that its calls
	// never wait for a connection behind reports or registers.
	Renewals() keeper.Ledger
	// Use changes the login and the TLS settings for new connections.
	Use(redisSettings)
	// Register returns a handle to a named value that all nodes share, stored alongside the ledger.
	Register(name string) register.Value
	Close() error
}

// redisLedger is the sharedLedger in Redis. Keep Redis types out of Fleet's fields and signatures:
// each package that can reach them compiles 1,500 of the library's method wrappers again.
type redisLedger struct {
	*redisledger.Ledger
	renewals *redisledger.Ledger
}

func (l redisLedger) Renewals() keeper.Ledger { return l.renewals }

func (l redisLedger) Use(s redisSettings) {
	c := s.ledgerConfig()
	l.renewals.Use(c)
	l.Ledger.Use(c)
}

func (l redisLedger) Close() error { return errors.Join(l.renewals.Close(), l.Ledger.Close()) }

func (l redisLedger) Register(name string) register.Value { return l.Ledger.Register(name) }

// Register returns a handle to a named value that all nodes share. The node must not be standalone.
func (f *Fleet) Register(name string) register.Value { return f.shared.Register(name) }

// announceJoins returns a Remember callback for the keeper that also detects when the node joins or
// rejoins the fleet. Each join starts a new ledger session. When the callback sees a new session, it
// calls joins before that session is saved and used.
func announceJoins(remember func([]limits.Session, time.Duration) error, joins func()) func([]limits.Session, time.Duration) error {
	var current limits.Session
	return func(sessions []limits.Session, lentUntil time.Duration) error {
		if sessions[0] != current && joins != nil {
			current = sessions[0]
			joins()
		}
		return remember(sessions, lentUntil)
	}
}

// open opens the ledger, without sending anything yet. observe, if not nil, is called for each ledger call.
func (s redisSettings) open(observe func(operation, status string, took time.Duration)) (sharedLedger, error) {
	rc := s.ledgerConfig()
	rc.Observe = observe
	l, err := redisledger.Open(rc)
	if err != nil {
		return nil, err
	}
	renewals, err := redisledger.Open(rc)
	if err != nil {
		_ = l.Close()
		return nil, err
	}
	return redisLedger{l, renewals}, nil
}
