package main

import (
	"errors"

	"sluice.internal/sluice.git/scripts/rig"
)

// network provides the processes' addresses, and injects link faults.
type network interface {
	rig.Network
	// replicaHost is the address of the SQL servers' replicas.
	replicaHost() string
	// dnsHost returns an address on which this fleet's DNS server can listen.
	dnsHost() string
	// cut severs the links that a fault names and returns a function that restores them.
	cut(s Step) (restore func() error, err error)
}

// loopback is a network with all processes on the loopback interface.
type loopback struct{ rig.Loopback }

func (loopback) replicaHost() string { return "127.0.0.2" }
func (loopback) dnsHost() string     { return rig.LoopbackHost() }

var errNoNamespaces = errors.New("links can be cut with --netns only")

func (loopback) cut(Step) (func() error, error) { return nil, errNoNamespaces }
