package rig

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
)

// Network assigns addresses and ports to processes.
type Network interface {
	// Hub is the address of this process, from which clients come.
	Hub() string
	// Server is the address on which this process runs the SQL servers.
	Server() string
	// Redis and Node return the addresses of Redis and of a node. Nodes are numbered from 1.
	Redis() string
	Node(i int) string
	// Relay is the address on which this process runs the relays to Redis.
	Relay() string
	// Command returns the command prefix for a node, or for Redis (0).
	Command(node int) []string
	// Ports returns the ports of a node, which it keeps for the whole run.
	Ports() (NodePorts, error)
	// Port returns the port on which a service should listen. If each service has its own IP address,
	// that is the usual port. Otherwise it is a free port.
	Port(usual int) (int, error)
}

// NodePorts are the ports of a node.
type NodePorts struct{ TDS, Health, Metrics, Gossip, Peer int }

// Loopback is a Network that runs everything on 127.0.0.1.
type Loopback struct{ picker *PortPicker }

// NewLoopback returns a network on 127.0.0.1.
func NewLoopback() Loopback { return Loopback{NewPortPicker()} }

func (Loopback) Hub() string                 { return "127.0.0.1" }
func (Loopback) Server() string              { return "127.0.0.1" }
func (Loopback) Redis() string               { return "127.0.0.1" }
func (Loopback) Relay() string               { return "127.0.0.1" }
func (Loopback) Node(int) string             { return "127.0.0.1" }
func (Loopback) Command(int) []string        { return nil }
func (l Loopback) Ports() (NodePorts, error) { return l.picker.node() }
func (l Loopback) Port(int) (int, error)     { return l.picker.Take() }

// PortPicker hands out free ports. They are below the ephemeral range, so that no outgoing
// connection takes a node's port while the node restarts.
//
// A picker reserves a block of ports at a time, by listening on the block's first port. Other
// pickers then skip that block, even if they run in other processes.
type PortPicker struct {
	next, end    int
	reservations []net.PacketConn // closed when the picker is garbage collected
}

// Ports below firstPort are for tests of cmd/node.
const (
	firstPort = 20000
	lastPort  = 32000
	blockSize = 50
)

var errNoPorts = errors.New("no free ports on 127.0.0.1")

// NewPortPicker returns a picker that has no ports yet.
func NewPortPicker() *PortPicker { return &PortPicker{} }

// Take returns one port that is free for TCP and UDP.
func (p *PortPicker) Take() (int, error) {
	for range 2000 {
		if p.next++; p.next >= p.end {
			p.claim()
		} else if portIsFree(p.next) {
			return p.next, nil
		}
	}
	return 0, errNoPorts
}

// claim tries to reserve one random block. If that is taken, the next call tries again.
func (p *PortPicker) claim() {
	first := firstPort + blockSize*rand.IntN((lastPort-firstPort)/blockSize)
	if mark, err := net.ListenPacket("udp", loopbackAddress(first)); err == nil {
		p.reservations = append(p.reservations, mark)
		p.next, p.end = first, first+blockSize
	}
}

// node returns the ports of one node.
func (p *PortPicker) node() (ports NodePorts, err error) {
	for _, port := range []*int{&ports.TDS, &ports.Health, &ports.Metrics, &ports.Gossip, &ports.Peer} {
		if *port, err = p.Take(); err != nil {
			return ports, fmt.Errorf("ports of a node: %w", err)
		}
	}
	return ports, nil
}

func portIsFree(port int) bool {
	l, err := net.Listen("tcp", loopbackAddress(port))
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", loopbackAddress(port))
	if err != nil {
		return false
	}
	return u.Close() == nil
}

func loopbackAddress(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
