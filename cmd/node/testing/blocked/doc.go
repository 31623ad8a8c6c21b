// Package blocked tests that a lock delays only the programs that wait for it. More programs than the pool has
// connections wait for one lock, in each form of request. The node must set them aside, serve another program, and
// then give each waiter the answer of a direct connection.
//
// No check depends on the emulator, so `make external` runs the same test against a real server.
package blocked
