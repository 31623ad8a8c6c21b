// Package mishap tests that a mishap of seconds disconnects nobody without cause, and changes no data.
//
//	programs, neighbors ──> node ──> relay ──> server <── auditor
//
// The node has the settings of the AWS guide, and everything runs in virtual time. A trial is one mishap, either
// shorter or longer than the programs' command timeout. It has a program for each combination of a habit, a driver
// and XACT_ABORT, and for each request at which that habit can meet the mishap. One further program is in the middle
// of its writes. A seed chooses durations, settings, the form of writes, and that program.
//
// A trial checks that
//   - no transaction is stored in part, that each acknowledged one is stored, and that no abandoned one is;
//   - no commit succeeds after a skipped write;
//   - each acknowledged write is stored after the program has turned autocommit on, even if that call has failed;
//   - every write and a final query see all settings of their program, also those whose SET timed out;
//   - each disconnect and each error has a permitted cause (cause_test.go);
//   - each program that is still connected then stores a whole transaction, unless it has lost a setting;
//   - the mishap has delayed each combination, or made it time out, at the request that characterizes the habit.
//
// Further trials need no seed. They fail each query that the node sends for the scripts of package queryfault, with and
// without a rollback, and require that every kind of query has failed in both ways.
//
// -mishap.seed and -mishap.seeds select other seeds. The same programs measure docs/results/timeouts.md.
package mishap
