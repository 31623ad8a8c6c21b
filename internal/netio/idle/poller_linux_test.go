package idle

import (
	"testing"

	"sluice.internal/sluice.git/tds/tdstest"
)

type owner chan struct{}

func (o owner) Happened() { o <- struct{}{} }

func TestOwnersAreToldOnce(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	conn, other := tdstest.Pair(t)
	told := make(owner)
	for range 3 { // add the same connection repeatedly
		ticket, ok := p.Add(conn, Readable, told)
		if !ok || p.Len() != 1 {
			t.Fatalf("%v, %d are waited for", ok, p.Len())
		}
		if _, err := other.Write([]byte{1}); err != nil {
			t.Fatal(err)
		}
		<-told
		p.Remove(ticket)
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, ok := p.Add(conn, Readable, told); !ok {
		t.Fatal("not added")
	}
	_ = other.Close()
	<-told // the close is reported too
	p.Close()
	if _, ok := p.Add(conn, Readable, told); ok {
		t.Error("a closed Poller takes a connection")
	}
}
