package session

import "sluice.internal/sluice.git/actors/session/internal/gate"

// PauseServerName is the PauseKind that selects clients by the [ServerHost] of their logins.
const PauseServerName = gate.ServerName

// ServerHost returns the host in a login's server name, which is what routes and pauses match.
func ServerHost(name string) string { return gate.ServerHost(name) }
