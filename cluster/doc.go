// Package cluster holds the cooperation between nodes, and between the processes of one node. Package fleet connects
// a node to its peers and its ledger. Pauses, moves and the handover of an upgrade build on it.
//
// It may import routing, actors, observation, backend, analysis, auth, internal, configs, limits, gossip and tds.
package cluster
