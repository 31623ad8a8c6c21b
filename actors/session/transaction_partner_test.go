package session

import (
	"bytes"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// The standby's name and the node's reset are hidden, and nothing else is, wherever the packets end.
func TestResponsesOmitTheStandby(t *testing.T) {
	t.Parallel()
	partner := tds.EnvChange{Type: tds.EnvMirrorPartner, New: "standby"}.Append(nil)
	other := tds.EnvChange{Type: tds.EnvCharset, New: "iso_1"}.Append(nil)
	more, done := tds.Done{Status: tds.DoneMore}.Append(nil, tds.V74), tds.Done{}.Append(nil, tds.V74)
	for name, around := range map[string][2][]byte{"before the reset": {partner, nil}, "after the reset": {nil, partner}} {
		t.Run(name, virtual(func(t *testing.T) {
			sizes := make(chan int, 1)
			srv := &txServer{slow: func(c *tdstest.ServerConn, ack []byte) error {
				payload := slices.Concat(around[0], ack, around[1], other, partner, more, partner, partner, other, done)
				var packets []byte
				last := 0
				for part := range slices.Chunk(payload, <-sizes) {
					last = len(packets)
					packets = append(tds.Header{Type: tds.PacketReply, Length: tds.HeaderSize + len(part)}.Append(packets), part...)
				}
				packets[last+1] = byte(tds.StatusEOM)
				return tdstest.SendRaw(packets)(c)
			}}
			n := startNode(t, newServer(t, srv.script()).Addr(), transactionPooled(1))
			clients := []*tdstest.Client{n.connect(credentials()), n.connect(credentials())}
			for size := 2; size < 150; size++ {
				sizes <- size
				c := clients[size%2]
				if err := c.Batch("slow", 0); err != nil {
					t.Fatal(err)
				}
				if m, err := tds.ReadMessage(c.Conn(), nil, 1<<16); err != nil || !bytes.Equal(m.Payload, slices.Concat(other, more, other, done)) {
					t.Fatalf("packets of %d bytes: % x, %v", size, m.Payload, err)
				}
			}
		}))
	}
}
