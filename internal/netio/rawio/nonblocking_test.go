package rawio_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/tds"
)

func TestKeptBytesPrecedeTheNextWrite(t *testing.T) {
	if !rawio.Supported {
		t.Skip("this system has no raw writes")
	}
	wrapped, other := pair(t)
	c := rawio.Below(tds.NewStrictHandshakeConn(wrapped, 0))
	want := make([]byte, 32<<20) // more than the sockets hold
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	sent := bytes.Clone(want)
	first, second, last := sent[:30<<20], sent[30<<20:31<<20], sent[31<<20:]
	write := func(b []byte) error {
		_, err := c.Write(b)
		clear(b)
		return err
	}
	if err := c.WithoutBlocking(func() error { return errors.Join(write(first), write(second)) }); err != nil || !c.Unsent() {
		t.Fatalf("%v; bytes are unsent: %t", err, c.Unsent())
	}
	done := make(chan error, 1)
	go func() { done <- write(last) }()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(other, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the bytes differ: %v", err)
	}
	if err := <-done; err != nil || c.Unsent() {
		t.Errorf("%v; bytes are unsent: %t", err, c.Unsent())
	}
}
