// Package statement analyzes how a client's request changes the state of its
// server session: which SET options, database and context it leaves, what pins
// the client to that session, and what ends a pin. A [Judge] is the analyzer,
// a [Verdict] is the analysis of one request, and a [State] accumulates the
// results for one client.
//
// The package is not a parser. It streams UTF-16LE text through a lexer, a syntax
// stage (syntax.go) and small passes (reader.go). If the text does not determine
// the resulting state, that state is unknown, which pins. DESIGN.md has the
// invariants, and says how to add a rule.
//
// The package does no I/O, starts no goroutines and has no global state. A
// State belongs to the session that created it.
package statement
