// Package sandbox is a small SQL Server that runs inside the process: a TDS server with sessions,
// logins, encryption, transactions, bulk load and cancellation that match SQL Server's wire
// behavior, in front of the T-SQL engine of package tsql. It is the backend of the demonstration,
// of tests and of benchmarks; it is not a database server for data that matters.
//
// Unlike a real server, it counts connections exactly enough to verify a proxy's limits (Stats,
// Events), and it supports fault injection (SetFault).
//
// It may import internal and tds.
package sandbox
