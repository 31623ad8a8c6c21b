package handover

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"

	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/platform/sockets"
)

func connectedPair(t *testing.T) (a, b *net.UnixConn) {
	t.Helper()
	a, fd, err := descriptors.Pair()
	if err == nil {
		b, err = descriptors.UnixConn(fd)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func TestGreetingConnectsTheSocketForClients(t *testing.T) {
	near, far := connectedPair(t)
	lifeline, _ := connectedPair(t)
	var next Successor
	greeted := make(chan error, 1)
	go func() { greeted <- next.handshake(near, &sockets.Sockets{}, &Lifeline{lifeline}) }()
	old, err := connectToPredecessor(far)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if err := <-greeted; err != nil {
		t.Fatal(err)
	}
	_, _ = next.Clients.Write([]byte("offer"))
	next.Close()
	next.StopAccepting()
	if got, err := io.ReadAll(old.Clients); string(got) != "offer" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}

// A version that does not expect the socket would take it for a listening one.
func TestOtherVersionsGetNoSocketForClients(t *testing.T) {
	for _, supported := range [][]int{nil, {passing.Version + 1}} {
		near, far := connectedPair(t)
		lifeline, _ := connectedPair(t)
		if err := (record{Event: eventHello, Version: Version, PID: os.Getpid(), Passing: supported}).write(far); err != nil {
			t.Fatal(err)
		}
		var next Successor
		if err := next.handshake(near, &sockets.Sockets{}, &Lifeline{lifeline}); err != nil {
			t.Fatal(err)
		}
		next.StopAccepting()
		reply, err := readRecord(far)
		reply.closeDescriptors()
		if err != nil || len(reply.fds) != 1+reply.Attach || reply.Passing != nil || next.Clients != nil {
			t.Errorf("versions %v: got %+v, %v", supported, reply, err)
		}
	}
}

// greeted returns both sides of an upgrade after their handshake.
func greeted(t *testing.T, earlier ...*AttachSocket) (*Successor, *Predecessor) {
	t.Helper()
	near, far := connectedPair(t)
	lifeline, _ := connectedPair(t)
	next, done := new(Successor), make(chan error, 1)
	go func() { done <- next.handshake(near, &sockets.Sockets{}, &Lifeline{lifeline}, earlier...) }()
	old, err := connectToPredecessor(far)
	if err = errors.Join(err, <-done); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { old.Close(); next.Close(); next.StopAccepting() })
	return next, old
}

func TestLaterProcessAttachesToAnEarlierOne(t *testing.T) {
	first, second := greeted(t)
	_, third := greeted(t, second.AttachSocket)
	first.Close() // the second process has ended
	c, err := third.Earlier[0].Attach("third")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	later, name, err := first.Accept()
	if err != nil || name != "third" || later.Process.Pid != os.Getpid() {
		t.Fatalf("accepted %q: %v", name, err)
	}
	_, _ = later.Clients.Write([]byte("offer"))
	later.Close()
	<-c.Done()
	if got, err := io.ReadAll(c.Clients); string(got) != "offer" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}

	first.StopAccepting()
	if _, _, err := first.Accept(); !errors.Is(err, ErrNoAttach) {
		t.Errorf("after StopAccepting: %v", err)
	}
	refused, err := third.Earlier[0].Attach("fourth")
	if err != nil {
		t.Fatal(err)
	}
	<-refused.Done()
	refused.Close()
}
