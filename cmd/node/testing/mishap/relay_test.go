package mishap

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/tds"
)

// A failure returns the errors with which a server answers a message instead of running it, or nil.
type failure func(tds.Message, tds.Version) []tds.ServerError

// A relay is the network between the node and the server. It can go down, and answer in the server's place.
type relay struct {
	listener net.Listener
	injector queryfault.Injector

	mu      sync.Mutex
	network context.Context // canceled while the relay is down
	cut     context.CancelFunc
	failure failure
}

func startRelay(t *testing.T, server string) *relay {
	r := &relay{listener: testnet.Listen(t)}
	r.up()
	dial := testnet.DialHook(t)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			node, err := r.listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer node.Close()
				var network context.Context
				r.locked(func() { network = r.network })
				if server, err := dial(network, "tcp", server); err == nil {
					defer context.AfterFunc(network, func() { node.Close() })()
					r.serve(node, server)
				}
			})
		}
	})
	t.Cleanup(func() {
		r.listener.Close()
		r.down()
		running.Wait()
	})
	return r
}

func (r *relay) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *relay) up() {
	r.locked(func() { r.network, r.cut = context.WithCancel(context.Background()) })
}

func (r *relay) down()              { r.locked(func() { r.cut() }) }
func (r *relay) failWith(f failure) { r.locked(func() { r.failure = f }) }

func (r *relay) serve(node, server net.Conn) {
	var responses sync.WaitGroup
	defer responses.Wait()
	defer server.Close()
	responses.Go(func() {
		defer node.Close()
		_, _ = io.Copy(node, server)
	})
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
		errors := r.errorsFor(m, version)
		if errors == nil {
			r.injector.Apply(&m, version)
			_, _ = server.Write(tds.AppendMessage(nil, m.Type, m.Status&^tds.StatusEOM, 0, tds.DefaultPacketSize, m.Payload))
			continue
		}
		var tokens []byte
		for _, e := range errors {
			tokens = e.Append(tokens, version)
		}
		tokens = tds.Done{Status: tds.DoneError}.Append(tokens, version)
		_, _ = node.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tokens))
		if m.Type == tds.PacketLogin7 || errors[len(errors)-1].Class >= fatalClass {
			return
		}
	}
}

func (r *relay) errorsFor(m tds.Message, v tds.Version) []tds.ServerError {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure == nil {
		return nil
	}
	return r.failure(m, v)
}

// failLogins is a logon trigger that fails. SQL Server also runs it at a reset, and then ends the session.
func failLogins(m tds.Message, _ tds.Version) []tds.ServerError {
	trigger := tds.ServerError{Number: 17892, Class: 14, Text: "Logon failed for login 'sa' due to trigger execution."}
	switch {
	case m.Type == tds.PacketLogin7:
		return []tds.ServerError{trigger}
	case m.Status&tds.StatusReset != 0:
		return []tds.ServerError{trigger, {Number: 596, Class: 21, Text: "Cannot continue the execution because the session is in the kill state."}}
	}
	return nil
}

// failSetup fails the node's own requests. Those of programs would fail on a direct connection too.
func failSetup(m tds.Message, v tds.Version) []tds.ServerError {
	own := false
	switch m.Type {
	case tds.PacketSQLBatch, tds.PacketRPC:
		b, _ := tds.DecodeSQLBatch(m.Payload, v)
		own = !isDriverText(b.Text) && !bytes.Contains(m.Payload, tds.AppendUTF16(nil, programMark))
	case tds.PacketTransMgr:
		t, _ := tds.DecodeTransMgr(m.Payload, v)
		own = t.Type == tds.TMBegin // the node defers a driver's BEGIN
	}
	if !own {
		return nil
	}
	return []tds.ServerError{{Number: 701, Class: 17, Text: "There is insufficient system memory in resource pool 'default' to run this query."}}
}
