package brief

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// Queries take no virtual time, so the relay adds these durations.
const (
	roundTrip = time.Millisecond
	lockScan  = 5 * time.Millisecond
)

// startRelay returns an address that leads to a server. The relay copies responses, and forward sends the requests.
func startRelay(t testing.TB, address string, forward func(ctx context.Context, node, server net.Conn)) *net.TCPAddr {
	listener, dial := testnet.Listen(t), testnet.DialHook(t)
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	serve := func(node net.Conn) {
		server, err := dial(ctx, "tcp", address)
		if err != nil {
			node.Close()
			return
		}
		defer server.Close()
		defer context.AfterFunc(ctx, func() { node.Close() })()
		running.Go(func() {
			defer node.Close()
			_, _ = io.Copy(node, server)
		})
		forward(ctx, node, server)
	}
	running.Go(func() {
		for {
			node, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { serve(node) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		cancel()
		running.Wait()
	})
	return listener.Addr().(*net.TCPAddr)
}

// forwardTDS forwards a node's messages to SQL Server. During the fault, it holds them or answers them with errors.
func (in *injection) forwardTDS(ctx context.Context, node, server net.Conn) {
	var version tds.Version
	for {
		m, err := tds.ReadMessage(node, nil, 1<<20)
		if err != nil {
			return
		}
		if m.Type == tds.PacketLogin7 {
			login, _ := tds.DecodeLogin7(m.Payload)
			version = login.Version
		}
		k := kindOf(m)
		testwait.Pause(ctx, roundTrip)
		if k == inspectionQuery {
			testwait.Pause(ctx, lockScan)
		}
		if in.hit(k) {
			if in.errors != nil {
				_, _ = node.Write(errorResponse(in.errors, version))
				continue
			}
			in.awaitEnd(ctx)
		}
		_, _ = server.Write(tds.AppendMessage(nil, m.Type, m.Status&^tds.StatusEOM, 0, tds.DefaultPacketSize, m.Payload))
	}
}

func errorResponse(errors []tds.ServerError, v tds.Version) []byte {
	var tokens []byte
	for _, e := range errors {
		tokens = e.Append(tokens, v)
	}
	tokens = tds.Done{Status: tds.DoneError}.Append(tokens, v)
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tokens)
}

// forwardRedis forwards a node's calls to Redis, and holds them during the fault.
func (in *injection) forwardRedis(ctx context.Context, node, server net.Conn) {
	buffer := make([]byte, 4096)
	for {
		n, err := node.Read(buffer)
		if err != nil {
			return
		}
		if in.hit(redisCall) {
			in.awaitEnd(ctx)
		}
		_, _ = server.Write(buffer[:n])
	}
}
