package session

import (
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// processes are two nodes in front of one server, which stand for the processes of an upgrade.
type processes struct {
	t        *testing.T
	server   *sandbox.Server
	from, to *node // pass swaps them
}

// startProcesses starts nodes whose identity holds never expire, so that no result depends on timing.
func startProcesses(t *testing.T, change ...func(*setup)) *processes {
	t.Helper()
	srv, err := sandbox.Start(sandbox.Options{Databases: []string{"db", "other"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = srv.Close() })
	query(t, connectDirectly(t, srv), "CREATE TABLE items (id int IDENTITY, n int)")
	start := func() *node {
		return startNode(t, srv.Addr().String(), func(o *setup) {
			transactionPooled(16)(o)
			o.transaction.StoredCode = new(storedcode.Library)
			o.transaction.IdentityHold = time.Hour
			o.recovery, _ = recovery.NewKeys("fleet", []byte("secret"))
			for _, f := range change {
				f(o)
			}
		})
	}
	return &processes{t, srv, start(), start()}
}

func nextDeparture(t *testing.T, d *Departures) *Departure {
	t.Helper()
	select {
	case p := <-d.Ready():
		return p
	case <-time.After(testwait.Timeout):
		stays, _ := d.srv.Staying(10)
		t.Fatalf("no client departs: %+v", stays)
		return nil
	}
}

// stop stops one client.
func (p *processes) stop() *Departure {
	p.t.Helper()
	d := p.from.srv.BeginDepartures(4)
	defer d.Close()
	return nextDeparture(p.t, d)
}

// copyOf returns another descriptor of a socket, as the receiving process gets one.
func copyOf(t *testing.T, socket net.Conn) net.Conn {
	t.Helper()
	f, err := socket.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// deliver passes a stopped client. Its TLS connection stands for the relay.
func (p *processes) deliver(d *Departure) {
	p.t.Helper()
	socket := d.TLS
	if socket == nil {
		socket = copyOf(p.t, d.Socket)
		defer d.Socket.Close()
	}
	a, err := p.to.srv.Arrive(d.State, socket)
	if err != nil {
		d.Resume()
		p.t.Fatal(err)
	}
	if !d.Commit() {
		p.t.Fatal("the departure was not committed")
	}
	a.Commit()
}

// pass passes the only client to the other process, and returns its state.
func (p *processes) pass() []byte {
	p.t.Helper()
	d := p.stop()
	p.deliver(d)
	p.from, p.to = p.to, p.from
	return d.State
}

// changeRouting applies a reload.
func (n *node) changeRouting(change func(*Routing)) {
	r := *n.srv.Routing.Load()
	r.Generation++
	change(&r)
	n.srv.Routing.Store(&r)
}
