package main

import (
	"errors"
	"flag"
	"fmt"
	"time"
)

type options struct {
	sluice, document, keep           string
	nodes, buckets, entries, clients int
	writers, parallelLogins          int
	connections                      int // max_connections of each bucket
	moves, batch, moveClients        int
	interval, steady, idle           time.Duration
	signUpInterval, removalInterval  time.Duration
	waitTimeout, timeLimit           time.Duration
	queueTimeout, timerSlack         time.Duration
	upgrade, kill                    bool
	seed                             uint64
}

// smallTenantClients is the number of clients of each moving tenant except the first of a batch.
const smallTenantClients = 2

func parseOptions(args []string) (o options, err error) {
	f := flag.NewFlagSet("tenants", flag.ContinueOnError)
	f.StringVar(&o.sluice, "sluice", "", "binary to run (default: build this checkout)")
	f.IntVar(&o.nodes, "nodes", 3, "nodes, each with its own client process")
	f.IntVar(&o.buckets, "buckets", 120, "buckets, each with its own server")
	f.IntVar(&o.entries, "entries", 300000, "tenants in the directory")
	f.IntVar(&o.clients, "clients", 30000, "connected clients")
	f.IntVar(&o.writers, "writers", 0, "clients that write; the others only stay connected (0: all write)")
	f.IntVar(&o.parallelLogins, "parallel-logins", 64, "logins in progress on each node while the clients connect")
	f.IntVar(&o.connections, "connections", 50, "max_connections of each bucket")
	f.IntVar(&o.moves, "moves", 300, "tenants to move")
	f.IntVar(&o.batch, "batch", 100, "tenants that move together")
	f.IntVar(&o.moveClients, "move-clients", 60, "clients of the first tenant of each batch; its other tenants have two")
	f.DurationVar(&o.interval, "interval", time.Minute, "time between a client's writes")
	f.DurationVar(&o.steady, "steady", 20*time.Second, "duration of the steady load before the moves")
	f.DurationVar(&o.idle, "idle", 20*time.Second, "duration of each idle measurement, and of the wait before it")
	f.DurationVar(&o.signUpInterval, "sign-up-interval", time.Second, "time between sign-ups (0: none)")
	f.DurationVar(&o.removalInterval, "removal-interval", 5*time.Second, "time between removals of tenants (0: none)")
	f.DurationVar(&o.waitTimeout, "patience", 3*time.Minute, "timeout of each step that makes no progress")
	f.DurationVar(&o.queueTimeout, "queue-timeout", 30*time.Second, "the nodes' queue_timeout, which must outlast each pause")
	f.DurationVar(&o.timeLimit, "time-limit", 0, "time after which the run stops and reports how far it got (0: unlimited)")
	f.DurationVar(&o.timerSlack, "timer-slack", 0, "how long Linux may delay the timers of all processes, to save context switches (0: its default)")
	f.BoolVar(&o.upgrade, "upgrade", false, "upgrade the node in place instead of restarting it; none of its clients may notice")
	f.BoolVar(&o.kill, "kill", false, "restart the node with SIGKILL instead of SIGTERM")
	f.Uint64Var(&o.seed, "seed", 1, "seed for the choice of tenants and destinations")
	f.StringVar(&o.document, "document", "", "Markdown file to write the results to")
	f.StringVar(&o.keep, "keep", "", "directory in which to keep configuration and logs")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	if o.writers == 0 {
		o.writers = o.clients
	}
	return o, o.check()
}

// maintenance returns "upgrade" or "restart", whichever the run does to the last node.
func (o options) maintenance() string {
	if o.upgrade {
		return "upgrade"
	}
	return "restart"
}

func (o options) batches() int { return (o.moves + o.batch - 1) / o.batch }

func (o options) check() error {
	if o.nodes < 2 || o.buckets < 2 || min(o.moves, o.batch, o.connections, o.parallelLogins) < 1 || o.interval <= 0 {
		return errors.New("the minimum is 2 nodes, 2 buckets, 1 move, a batch of 1, 1 connection, 1 parallel login and a positive interval")
	}
	moving := o.batches()*o.moveClients + (o.moves-o.batches())*smallTenantClients
	// Each batch leaves one bucket, and the buckets take turns.
	entries := max(o.moves+o.clients-moving, o.buckets*min(o.batch, o.moves)*((o.batches()+o.buckets-1)/o.buckets))
	switch {
	case o.timerSlack < 0:
		return errors.New("--timer-slack must not be negative")
	case o.upgrade && o.kill:
		return errors.New("--kill needs --upgrade=false")
	case o.moveClients < o.nodes:
		return errors.New("--move-clients must be at least --nodes")
	case o.writers < moving || o.writers > o.clients:
		return fmt.Errorf("--clients must be at least --writers, and both at least %d for these moves", moving)
	case o.entries < entries:
		return fmt.Errorf("--entries must be at least %d for these clients and moves", entries)
	}
	return nil
}
