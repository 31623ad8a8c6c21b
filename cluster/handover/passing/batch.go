package passing

import (
	"errors"
	"net"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

// batch is the old process's record of the clients that it offers in one message.
type batch struct {
	offer      message
	fds        []int           // the descriptor for each entry of offer; closed once they are sent
	stateBytes int             // total size of the states
	clients    []offeredClient // one for each entry of offer; nil once each has had its Decision
	passed     int
}

type offeredClient struct {
	Client
	relayEnd *net.UnixConn // the relay's end of the socket pair, if the client has TLS
}

func (o offeredClient) closeRelayEnd() {
	if o.relayEnd != nil {
		o.relayEnd.Close()
	}
}

func (b *batch) full() bool { return len(b.clients) == MaxBatch || b.stateBytes >= fullBatchBytes }

// add adds a client. The batch duplicates the socket's descriptor, because a KILL could close the session's
// descriptor, and another connection could reuse its number, before the offer is sent.
func (b *batch) add(c Client, self tlsrelay.Process, canRelay func() error) (err error) {
	if len(c.State) > MaxState {
		return errors.New("its session state is too large")
	}
	o := offeredClient{Client: c}
	e := entry{Size: len(c.State), state: c.State}
	if relayed, ok := c.Socket.(*tlsrelay.Conn); ok {
		e.Relay = &relayed.Relay
	}
	var fd int
	if c.TLS == nil {
		fd, err = descriptors.Duplicate(c.Socket)
	} else if err = canRelay(); err == nil {
		e.Relay = &self
		o.relayEnd, fd, err = descriptors.Pair()
	}
	if err != nil {
		return err
	}
	b.offer.Clients = append(b.offer.Clients, e)
	b.fds = append(b.fds, fd)
	b.stateBytes += e.Size
	b.clients = append(b.clients, o)
	return nil
}

// resume makes this process go on serving the clients that still await a Decision.
func (b *batch) resume() {
	for _, c := range b.clients {
		c.closeRelayEnd()
		c.Resume()
	}
	b.clients = nil
}

// commit hands over the waiting clients that the new process has accepted, and returns the message that lists them.
func (b *batch) commit(accept message, relay *tlsrelay.Relay) message {
	commit := accept.nextStep(stepCommit)
	for i, c := range b.clients {
		switch verdict := accept.Clients[i]; {
		case !verdict.OK:
			c.closeRelayEnd()
			c.Decline(verdict.Reason)
			continue
		case !c.Commit():
			c.closeRelayEnd()
			continue
		case c.TLS != nil:
			relay.Add(c.Socket, c.TLS, c.relayEnd)
		default:
			c.Socket.Close()
		}
		commit.Clients[i].OK = true
		b.passed++
	}
	b.clients = nil
	return commit
}
