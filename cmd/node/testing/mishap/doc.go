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
//
// # Ordinary programs
//
// TestOrdinaryPrograms is a differential test. A seed chooses the node's settings, a database's stored code, a stall or
// none, and eight programs with their drivers and habits (task_test.go). Each program works through the node, and then
// takes the same steps on a direct connection to another server. Four properties must hold together (property_test.go):
//
//   - Right: nothing wrong is stored or returned without an error. The exceptions are a missing result that is used
//     after a pause, and a write that fails in autocommit mode, which is missing.
//   - Served: with a free connection and no stall, the node refuses no request. The exceptions are lists of users, an
//     alias that is compared with @@SPID, a lost identity, an application's first call of unreadable code in a
//     transaction that cannot move, and writes that follow such a refusal.
//   - Recovers: after a stall, a program that pauses and begins new work stores it. If it has lost session state, its
//     second refused save closes the connection. A connection of a driver's pool loses at most four writes.
//   - Cheap: plain reads and work tables cause no server login.
//
// The test logs how many programs have violated each property. -ordinary.seeds sets the number of seeds.
//
// # Lock queues
//
// TestLockQueues is a differential test of requests that are set aside. In each round, a blocker locks a row, sometimes
// with an ALTER TABLE behind it, and up to 20 programs run their errands (errand_test.go) through a pool of 10. Neighbors
// make that pool short. The round then runs on direct connections to another server, and every response and stored row
// must be the same. The exception is a timeout that counts as a skipped request, after which nothing may be stored.
//
// The errands take turns as the featured one, which must be set aside if a rollback undoes it. In each seed's last round,
// the lock ends as a cancel arrives, and the canceled requests complete. -locks.seeds sets the number of seeds.
package mishap
