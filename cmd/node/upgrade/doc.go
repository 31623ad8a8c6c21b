// Package upgrade replaces a node's process by a new version, while its clients stay connected. A [Coordinator] owns
// the state, and reaches its node through [Host]. The protocol is described in cluster/handover/DESIGN.md.
//
// A process has up to four roles, in this order:
//
//   - As the new process, it starts beside the old one (takeover.go).
//   - As the serving process, it controls the previous ones (previous.go), and receives their clients (passing.go).
//   - As the old process, it runs an [Attempt] (attempt.go, prepare.go, handover.go).
//   - As a previous process, it serves its remaining clients (retire.go), and follows the serving process
//     (successors.go, follower.go).
package upgrade
