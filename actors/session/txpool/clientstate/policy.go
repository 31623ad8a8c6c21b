package clientstate

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
)

// Login is a client's identity, and the session properties from the server's login response.
type Login struct {
	serversession.Login
	Policy *Policy
	Key    backend.Key
	Own    loginvalues.Own
}

// Policy is the configuration that the clients of a route and bucket share. A reload replaces it for new
// clients, but keeps its Habits and Server.
type Policy struct {
	// Silenced are reasons that do not pin. Raised are kinds of requests that pin although their
	// state could be restored; see State.Raised.
	Silenced, Raised statement.ReasonSet
	IdentityHold     time.Duration
	// AlwaysAsks and NeverAsks override the detection of servers that do not announce transactions.
	AlwaysAsks, NeverAsks bool
	PinsUnseen            bool // the operator wants unreadable code to pin, so no backend is reclaimed
	// Inspector is nil if transactions are never analyzed for an inspection.
	Inspector *inspect.Inspector
	// TableMemory is nil in observe mode, which saves no #tables.
	TableMemory *tablestore.Memory
	// Warn logs that a backend did not match one of its client's login values.
	Warn func(text string, key *backend.Key)

	Habits *Habits
	Server *ServerFacts
}
