package session

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// A client that disconnects at any byte of its login affects no other client, and causes no server
// traffic.
func TestLoginCutAtEveryByte(t *testing.T) {
	t.Parallel()
	s := newServer(t, sqlServer(answerAll))
	n := startNode(t, s.Addr(), nil)
	served := n.connect(credentials())
	whole := append(preLogin(tds.EncryptNotSupported), login7(func([]byte) {})...)
	for cut := range whole {
		c := n.dial().Conn()
		if _, err := c.Write(whole[:cut]); err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
	}
	// Some connections may not have been accepted yet.
	eventually(t, "all are dropped", func() bool { return int(n.dropped.total()) == len(whole) })
	eventually(t, "all but one have ended", func() bool { return n.srv.Connections() == 1 })
	query(t, served, "SELECT n")
	if k := len(received(s, tds.PacketLogin7)); k != 1 {
		t.Errorf("%d logins reached the server", k)
	}
}
