// Package internal holds small parts that several layers share: sockets (netio), the operating system (platform),
// counters (stats), the errors of Sluice (refusal), the reasons to wait (wait), and helpers for tests (testing).
//
// It may import configs, limits, gossip and tds.
package internal
