package rig

import (
	"net"
	"sync"
)

// responder answers UDP datagrams, one at a time.
type responder struct {
	conn    net.PacketConn
	serving sync.WaitGroup
}

// startResponder listens on addr. If answer returns nil, nothing is sent.
func startResponder(addr string, answer func(request []byte) []byte) (*responder, error) {
	conn, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}
	r := &responder{conn: conn}
	r.serving.Go(func() {
		request := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(request)
			if err != nil {
				return // the socket is closed
			}
			if response := answer(request[:n]); response != nil {
				_, _ = conn.WriteTo(response, from) // after a failure, the client retries
			}
		}
	})
	return r, nil
}

func (r *responder) close() error {
	defer r.serving.Wait()
	return r.conn.Close()
}
