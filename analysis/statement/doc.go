// Package statement analyzes how a client's request changes the state of its
// server session: which SET options, database and context it leaves, what pins
// the client to that session, and what ends a pin. A [Judge] is the analyzer,
// a [Verdict] is the analysis of one request, and a [State] accumulates the
// results for one client.
//
// Pin reasons are defined in reason.go, and listed again in configs/pins.go.
// Statement handlers detect them (rand.go is a short example), and pins.go
// tracks the resulting pins. Each reason also needs an entry in package remedy.
//
// The package reads T-SQL with a lexer over UTF-16LE bytes and recognizes
// statements by their reserved words. It is not a parser. If the text does not
// determine the resulting state, that state is unknown, which pins. DESIGN.md
// lists the guarantees.
//
// The package does no I/O, starts no goroutines and has no global state. A
// State belongs to the session that created it.
package statement
