package session

import (
	"encoding/binary"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A long result reaches the client whole, with the error that ends it.
func TestLongResultsEndAsTheyShould(t *testing.T) {
	t.Parallel()
	const rows = 50_000
	long := func(c *tdstest.ServerConn, end func([]byte) []byte) error {
		b := tds.AppendColMetadata(nil, []tds.Column{{Type: tds.TypeInfo{ID: tds.TypeInt4}}}, c.Version)
		for i := range uint32(rows) {
			b = binary.LittleEndian.AppendUint32(append(b, byte(tds.TokenRow)), i)
		}
		return c.Reply(end(b))
	}
	srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		switch {
		case m.Type == tds.PacketAttention:
			return tdstest.AcknowledgeAttention(c)
		case text == "SELECT n FROM numbers":
			return long(c, func(b []byte) []byte {
				return tds.Done{Status: tds.DoneCount, Count: rows}.Append(b, c.Version)
			})
		case text == "SELECT 1/n FROM numbers":
			return long(c, func(b []byte) []byte {
				e := tds.ServerError{Number: 8134, Class: 16, Text: "Divide by zero"}
				return tds.Done{Status: tds.DoneError}.Append(e.Append(b, c.Version), c.Version)
			})
		}
		return c.Reply(tds.Done{}.Append(nil, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	for range 3 {
		if r := query(t, a, "SELECT n FROM numbers"); r.Rows != rows {
			t.Errorf("%d rows", r.Rows)
		}
		query(t, b, "SELECT 1")
	}
	r, err := a.Query("SELECT 1/n FROM numbers")
	if err != nil || r.Rows != rows || !slices.Equal(errorNumbers(r), []int32{8134}) {
		t.Errorf("%d rows, %v, %v", r.Rows, errorNumbers(r), err)
	}
	query(t, b, "SELECT 1")
	n.awaitGauges(1, 1, 0)
}
