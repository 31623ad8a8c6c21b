package session

import (
	"net"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
)

// A session that missed its client's disconnect is found and stopped.
func TestLostSession(t *testing.T) {
	t.Parallel()
	n := startNode(t, newServer(t, sqlServer(answerAll)).Addr(), nil)
	other := n.connect(credentials())
	here, there := net.Pipe()
	defer there.Close()
	a := &Session{srv: n.srv}
	a.conn = client.New(n.srv.clientHost(), forgetfulOwner{&a.owner}, here)
	n.srv.countClient(1)
	a.start(n.srv.System, "session", a)
	a.conn.Close(bucket.Unused, nil)
	ref := a.ref
	if lost := n.srv.Lost(time.Hour); len(lost) != 0 {
		t.Errorf("lost for an hour: %+v", lost)
	}
	var lost []Lost
	eventually(t, "it is found", func() bool { lost = n.srv.Lost(0); return len(lost) > 0 })
	if len(lost) != 1 || lost[0] != (Lost{ID: ref.ID()}) {
		t.Fatalf("lost: %+v", lost)
	}
	n.srv.Discard(ref.ID())
	<-ref.Done()
	if lost := n.srv.Lost(0); len(lost) != 0 {
		t.Errorf("still lost: %+v", lost)
	}
	query(t, other, "SELECT n")
}

// forgetfulOwner does not tell its actor that the connection has closed.
type forgetfulOwner struct{ client.Owner }

func (forgetfulOwner) Closed(bucket.GiveBack, error) {}
