// Package savedtables copies the local temporary tables of a server session into memory, and restores them in
// another session. It gives up a copy unless the server itself has shown that a trial restore equals the originals.
//
// Start at Conn.Save. The package sends its requests through a Server, and has no other I/O. DESIGN.md has the
// allow-list, and the evidence for each query.
package savedtables
