// Package load generates load on SQL Server or a proxy, with many clients that verify every
// response.
//
// Each client has its own row in its bucket's table, and knows the row's possible values. A
// misrouted response or a lost write counts as a wrong answer, separately from errors. With an
// interval between operations the load is open-loop: response time is measured from an operation's
// scheduled start, even if the client was still busy then. Without an interval, each client runs a
// closed loop.
package load
