// Package routing determines which server a login reaches. A Table is a snapshot of the routing,
// and Live keeps a node's table current. The rules and their precedence are in [rules.Router];
// package directory adds those of the tenant directory.
//
// Several files list the conditions of a route. A new condition must be
// added to each:
//   - routing/table.go (Login), routing/changes.go, routing/explain.go and routing/warnings.go
//   - cluster/agreement/digest.go
//   - cmd/node/node/terms.go and cmd/node/node/codechecks.go
//   - admin/status/routes.go
//
// It may import actors, observation, backend, analysis, auth, internal, configs, limits, gossip and tds.
package routing
