// Package gossip provides cluster membership and messaging between nodes.
//
// [Gossip] discovers members, detects failures and disseminates small values. Each
// value has a key and a single writer, and the highest version wins. All of this is
// only a hint: updates may be late, lost or duplicated, and a member reported as failed
// may be alive. Safety must never depend on it.
//
// [Links] are persistent connections that deliver messages to one peer, in order and at
// most once.
//
// Both carry opaque bytes. DESIGN.md lists sizes and limits.
//
// It may import no other folder.
package gossip
