// Package admin holds what an operator sees and commands. Package status has the tables and their columns, which
// console, web and telemetry present as SQL, HTTP and metrics. Package report is the readiness report, and remedy has
// the advice for each pin.
//
// It may import cluster, routing, actors, observation, backend, analysis, auth, internal, configs, limits, gossip and tds.
package admin
