package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/tds"
)

// targetRelay only forwards messages. It shows the minimum cost of a proxy with one goroutine per
// client.
const targetRelay = "bare relay"

// runRelay is the main function of the targetRelay process.
func runRelay(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("relay", flag.ContinueOnError)
	listen := fs.String("listen", "127.0.0.1:0", "host:port to listen on")
	to := fs.String("to", "", "host:port of the server")
	if err := fs.Parse(args); err != nil {
		return ignoreHelp(err)
	}
	l, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	fmt.Fprintf(os.Stdout, "READY %s\n", l.Addr())
	for {
		c, ok := accept.Next(ctx, l, nil)
		if !ok {
			return nil // the process ends, and its connections with it
		}
		go func() {
			defer c.Close()
			_ = relayConn(c, *to) // returns when either side disconnects
		}()
	}
}

// relayConn forwards requests and responses alternately.
func relayConn(from net.Conn, to string) error {
	s, err := net.Dial("tcp", to)
	if err != nil {
		return err
	}
	defer s.Close()
	var client, server packets.Conn
	client.Attach(from)
	server.Attach(s)
	for {
		if err := forwardMessage(&client, &server, true); err != nil {
			return err
		}
		if err := forwardMessage(&server, &client, false); err != nil {
			return err
		}
	}
}

type ignoreSent struct{}

func (ignoreSent) Sent() {}

// forwardMessage copies one TDS message between two connections. Complete packets that are already
// buffered go out in a single write. After the last packet of a request, forwardMessage waits for
// the response to begin.
func forwardMessage(from, to *packets.Conn, isRequest bool) error {
	for {
		h, _, err := from.Next()
		if err != nil {
			return err
		}
		n, b := h.Length, from.Buffered()
		for !h.EOM() && len(b)-n >= tds.HeaderSize {
			if h, err = tds.ParseHeader(b[n:]); err != nil {
				return err
			} else if len(b)-n < h.Length {
				h.Status = 0
				break
			}
			n += h.Length
		}
		if isRequest && h.EOM() {
			err = to.Ask(b[:n], false, ignoreSent{})
		} else {
			err = to.Send(b[:n])
		}
		if err != nil {
			return err
		}
		from.Take(n)
		if h.EOM() {
			return nil
		}
	}
}
