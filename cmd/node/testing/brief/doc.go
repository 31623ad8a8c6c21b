// Package brief tests that a fault of three seconds stays brief, and stays with its cause.
//
//	programs ──> nodes ──> relay ──> server
//
// The nodes have the pooling settings of the AWS guide, with inspection and without TLS. Each node has a third of
// the guide's 50 connections and 25 open edits. Each program has autocommit off, and makes a call every six seconds.
// A tenth of the calls need inspection, a tenth write, and a few run a procedure that no node has read.
//
// A trial runs that load before, during and after one fault. It checks that
//   - the fault has hit what it is meant to hit;
//   - no call takes longer than the fault and two seconds, or than about the resolver's timeout if DNS is silent;
//   - no call takes longer than two seconds, if DNS returns an error or another program's login is refused;
//   - no call fails, every open edit can be committed, and each write is stored once.
//
// TestBriefFaults runs one node in virtual time. A fleet cannot run in virtual time, so BenchmarkBriefFaults covers
// the stalls of Redis and of a peer, with three processes:
//
//	go test -run '^$' -bench BriefFaults -benchtime 1x ./cmd/node/testing/brief
//
// -brief.programs sets the number of programs per node, and -brief.seed selects their schedule.
package brief
