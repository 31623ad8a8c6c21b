package main

import (
	"context"
	"net"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// Messages of any size pass through the bare relay unchanged.
func TestRelay(t *testing.T) {
	l := testLab(t)
	between, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		c, err := between.Accept()
		if err == nil {
			err = relayConn(c, l.fast)
		}
		ended <- err
	}()
	c, err := dial(context.Background(), between.Addr().String(), login{}, false, readSize)
	if err != nil {
		t.Fatal(err)
	}
	c.setTimeout(hangTimeout)
	long := batch(string(make([]byte, 5*tds.DefaultPacketSize)))
	for _, request := range [][]byte{selectOne, echoInstruction{rows: 9000, cells: cellsMixed}.batch(), long, selectOne} {
		want, err := func() (int64, error) {
			direct, err := dial(context.Background(), l.fast, login{}, false, readSize)
			if err != nil {
				return 0, err
			}
			defer direct.close()
			return direct.exec(request)
		}()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.exec(request); err != nil || got != want {
			t.Errorf("%d bytes instead of %d: %v", got, want, err)
		}
	}
	c.close()
	if err := <-ended; err == nil {
		t.Error("the relay goes on without its client")
	}
	between.Close()
}
