package atomicity

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/tds"
)

// Parts of the node's own requests.
const (
	nodeRollback   = "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION"
	releaseMark    = "release read-only"
	inspectionMark = "sluice: inspect transactions"
	selfTestMark   = "CURRENT_TRANSACTION_ID()" // a self-test also contains the query of an inspection
)

var tranCountQuery = regexp.MustCompile(`SELECT .*@@TRANCOUNT`)

// roundTrips classifies the node's own requests by their text. The first match applies.
var roundTrips = []struct {
	name    string
	percent int // of the transfers that cancel it; rare kinds have more
	text    *regexp.Regexp
}{
	{"release", 70, regexp.MustCompile(releaseMark)},
	{"catalog query", 15, regexp.MustCompile(`^EXEC sp_executesql N'SET IMPLICIT_TRANSACTIONS OFF`)},
	{"BEGIN", 15, regexp.MustCompile(`BEGIN TRANSACTION|TM BEGIN`)},
	{"read-back", 30, regexp.MustCompile(`@@OPTIONS|OBJECT_ID`)},
	{"restoring of values", 50, regexp.MustCompile(`DEFAULT VALUES|SELECT TOP \(\d`)},
	{"query for @@TRANCOUNT", 20, tranCountQuery},
	{"saving of values", 20, regexp.MustCompile(`@@IDENTITY|@@ROWCOUNT`)},
	{"preparing of a statement", 50, regexp.MustCompile(`^RPC.*UPDATE`)},
	{"setup", 10, regexp.MustCompile(``)},
}

// A relay is the network between the node and the server. It can go down, stall or fail one of the node's own
// requests, and observe what happens to the connection that has the program's uncommitted writes.
type relay struct {
	listener net.Listener
	trace    *trace
	stalls   chan stall // unbuffered, so the program receives a stall only while it lasts
	answers  chan stall // answers to inspections; only a program that is waiting for one delays it

	injector      queryfault.Injector
	failedQueries atomic.Int64 // since the program has logged in

	mu      sync.Mutex
	network context.Context // canceled during an outage
	cut     context.CancelFunc
	current request      // the program's request in progress, if any
	reached bool         // that request has reached the server
	foreign map[int]bool // the connections that a neighbor has used since their last reset
	trap    trap
	hold    *trap  // if not nil, the program's request in progress is stalled too
	writer  int    // the connection with the program's uncommitted writes; 0: none
	undone  string // what has rolled them back

	failures []queryFailure // see unresolvedFailures
}

// A trap selects the next round trip to stall.
type trap struct {
	names []string // from roundTrips
	early bool     // a cancel interrupts the request, instead of arriving just after its end
}

// heldRequest is the name of the stall of the program's own request.
const heldRequest = "server"

// A stall is a round trip that waits for the program's cancel.
type stall struct {
	name   string
	resume chan struct{} // closed by the program
}

func startRelay(t *testing.T, server string, trace *trace) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r := &relay{listener: listener, trace: trace, stalls: make(chan stall), answers: make(chan stall), foreign: map[int]bool{}}
	r.up()
	var running sync.WaitGroup
	running.Go(func() {
		for id := 1; ; id++ {
			node, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { r.serve(id, node, server) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		r.down()
		running.Wait()
	})
	return r
}

func (r *relay) port() int { return r.listener.Addr().(*net.TCPAddr).Port }

func (r *relay) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *relay) up() {
	r.locked(func() { r.network, r.cut = context.WithCancel(context.Background()) })
}
func (r *relay) down()                  { r.locked(func() { r.cut() }) }
func (r *relay) setTrap(t trap)         { r.locked(func() { r.trap = t }) }
func (r *relay) holdRequest(early bool) { r.locked(func() { r.hold = &trap{early: early} }) }

func (r *relay) expect(q request) {
	r.locked(func() {
		r.current = q
		r.reached = false
		r.hold = nil
	})
}

// hasForwarded reports whether the program's request in progress has reached the server.
func (r *relay) hasForwarded() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reached
}

// forgetWrites stops observing the program's writes. It returns what has rolled them back, or "".
func (r *relay) forgetWrites() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	undone := r.undone
	r.undone = ""
	r.writer = 0
	return undone
}

func (r *relay) serve(id int, node net.Conn, address string) {
	defer node.Close()
	var network context.Context
	r.locked(func() { network = r.network })
	server, err := new(net.Dialer).DialContext(network, "tcp", address)
	if err != nil {
		return
	}
	defer context.AfterFunc(network, func() { node.Close() })()
	messages := make(chan tds.Message, 1)
	responses := &responseGate{to: node, answers: r.answers}
	var running sync.WaitGroup
	running.Go(func() {
		defer node.Close()
		_, _ = io.Copy(responses, server)
	})
	running.Go(func() {
		defer close(messages)
		for {
			m, err := tds.ReadMessage(node, nil, 1<<20)
			if err != nil {
				return
			}
			messages <- m
		}
	})
	r.forward(id, messages, server, responses)
	r.trace.add("    connection %d: closed", id)
	r.locked(func() { r.noteRollback(id, "the end of the connection") })
	server.Close()
	running.Wait()
}

func (r *relay) forward(id int, messages <-chan tds.Message, server net.Conn, responses *responseGate) {
	var version tds.Version
	for m := range messages {
		switch m.Type {
		case tds.PacketLogin7:
			login, _ := tds.DecodeLogin7(m.Payload)
			version = login.Version
		case tds.PacketAttention:
			r.trace.add("    connection %d: attention", id)
		case tds.PacketSQLBatch, tds.PacketRPC, tds.PacketTransMgr:
			r.failQuery(id, &m, version)
			text := describe(m, version)
			responses.inspection.Store(strings.Contains(text, inspectionMark) && !strings.Contains(text, selfTestMark))
			var writer int
			r.locked(func() { writer = r.writer })
			trip, early := r.observe(id, m, text)
			if trip != "" {
				r.stall(trip)
			}
			// Only an attention can follow an unanswered request. Let it interrupt the first statement.
			if early && len(messages) > 0 && (m.Type == tds.PacketSQLBatch || m.Type == tds.PacketRPC && trip == heldRequest) {
				r.trace.add("    connection %d: interrupted", id)
				if trip == heldRequest { // the program's request does not run, so it neither writes nor locks
					r.locked(func() { r.writer = writer })
				}
				headers, _ := tds.DecodeAllHeaders(m.Payload, version)
				b := tds.SQLBatch{Headers: headers, Text: "WAITFOR DELAY '01:00:00'"}
				m.Type, m.Payload = tds.PacketSQLBatch, b.Append(nil, version)
			}
		}
		_, _ = server.Write(tds.AppendMessage(nil, m.Type, m.Status&^tds.StatusEOM, 0, tds.DefaultPacketSize, m.Payload))
	}
}

// observe records a request. If the request is to be stalled, observe returns the name of the stall.
func (r *relay) observe(id int, m tds.Message, text string) (trip string, early bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if m.Status&tds.StatusReset != 0 {
		r.trace.add("    connection %d: reset", id)
		r.noteRollback(id, "a reset")
		delete(r.foreign, id)
	}
	r.trace.add("    connection %d: %s", id, text)
	if r.isCurrent(m) {
		r.reached = true
		if r.current.writes {
			r.writer = id
		}
		if r.hold != nil {
			return heldRequest, r.hold.early
		}
		return "", false
	}
	if strings.Contains(text, "ROLLBACK") {
		r.noteRollback(id, text)
	}
	if isNeighbors(text) {
		r.foreign[id] = true
	}
	kind := 0
	for !roundTrips[kind].text.MatchString(text) {
		kind++
	}
	if r.foreign[id] || !slices.Contains(r.trap.names, roundTrips[kind].name) {
		return "", false
	}
	r.trap.names = nil
	return "node's " + roundTrips[kind].name, r.trap.early
}

func (r *relay) isCurrent(m tds.Message) bool {
	return r.current.suffix != nil && bytes.HasSuffix(m.Payload, r.current.suffix)
}

func isNeighbors(text string) bool {
	return strings.HasSuffix(text, neighborComment) || strings.HasPrefix(text, neighborSetup)
}

func (r *relay) noteRollback(id int, cause string) {
	if id == r.writer {
		r.undone = cmp.Or(r.undone, cause)
	}
}

// stall waits until the program has canceled a request, unless it sends none for a while.
func (r *relay) stall(trip string) {
	s := stall{trip, make(chan struct{})}
	select {
	case r.stalls <- s:
		<-s.resume
	case <-time.After(faultTime):
	}
}

func describe(m tds.Message, v tds.Version) string {
	switch m.Type {
	case tds.PacketSQLBatch:
		b, _ := tds.DecodeSQLBatch(m.Payload, v)
		return strings.Join(strings.Fields(b.Text), " ")
	case tds.PacketTransMgr:
		t, _ := tds.DecodeTransMgr(m.Payload, v)
		return "TM " + map[tds.TransMgrType]string{tds.TMBegin: "BEGIN", tds.TMCommit: "COMMIT", tds.TMRollback: "ROLLBACK"}[t.Type]
	}
	return fmt.Sprintf("RPC %s", unprintable.ReplaceAll(m.Payload, nil))
}

var unprintable = regexp.MustCompile(`[^ -~]`)
