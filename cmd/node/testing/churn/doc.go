// Package churn tests that a node's memory does not grow with its uptime.
//
// One node runs in virtual time, with the pooling settings of the AWS guide and short lifetimes. Each round has
// new users, applications, hosts, procedures and prepared texts. It also has failed logins, a server restart, and
// reloads that add, change and remove a bucket. Then all clients leave.
//
// After the first, the middle and the last round, the node is idle for an hour. A census then walks every object that
// the node references, and counts the contents of each field, the goroutines and the series of each metric. No count
// may grow in both halves of the run, unless the table in limits_test.go states a limit for it. A new map or cache
// is therefore covered without any change to the test.
//
// A census cannot see into closures and stacks. So a tracker also remembers the objects that the node references while
// it has clients. At the end, each must be either freed or visible to the census.
//
// With the race detector, the rounds run without a census. A fleet cannot run in virtual time, and is not covered.
//
// -churn.rounds sets the number of rounds.
package churn
