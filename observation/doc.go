// Package observation holds the packages that observe load. Package workload totals what statements cost, history
// keeps a day of each bucket's samples, and readiness estimates what transaction pooling would need.
//
// It may import backend, analysis, auth, internal, limits, gossip and tds.
package observation
