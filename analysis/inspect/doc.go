// Package inspect asks SQL Server whether idle transactions have written anything or hold locks
// (pool.inspect_transactions). A session may roll back a transaction that has done neither, and begin
// it again later. A wrong answer would lose a write, so any uncertainty leaves a Question Pending.
//
// A session registers its idle transaction as a Question. A round is one run of the inspection query,
// which answers all pending questions of a bucket.
//
// query.go has the query, and decide.go the decision about its rows. selftest.go tests both against a
// server. inspector.go collects questions, and round.go answers them on the schedule of pace.go.
// DESIGN.md has the reasons and the sources.
package inspect
