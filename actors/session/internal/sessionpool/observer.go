package sessionpool

import (
	"bytes"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// maxBacklog limits the bytes that one client's shadow may lag behind. Each packet counts as its length plus
// packetOverhead.
const (
	maxBacklog     = 256 << 10
	packetOverhead = 128
)

// observer passes copies of a session's packets to a txpool.Shadow, one exchange after another. The
// client is never delayed: while transaction pooling would wait for stored code, the copies wait. The
// methods that Pool calls after the login do nothing on a nil observer.
type observer struct {
	conn *client.Conn

	mu        sync.Mutex
	findings  findings
	shadow    *txpool.Shadow // nil unless the client is connected and could be pooled
	exchanges []exchange     // oldest first; the shadow follows the first
	backlog   int            // the size of the packets in exchanges
	stopWait  chan struct{}  // not nil while the shadow waits for a lookup
	closed    bool
}

// exchange is a request with its response, or an attention between requests with its acknowledgement.
type exchange struct {
	request, response []packetCopy // the packets that the shadow has not got yet
	began             time.Time    // zero for an attention
	took              time.Duration
	responseEnd       txpool.ResponseEnd
	ended             bool

	waited   time.Duration // the time until the first packet of the response, or the first attention
	waitOver bool
	canceled bool // the client's own attention has ended the wait
}

// endClientWait records the first packet of the response, or an attention.
func (x *exchange) endClientWait(canceled bool) {
	if !x.waitOver {
		x.waitOver = true
		x.waited = time.Since(x.began)
		x.canceled = canceled
	}
}

type packetCopy struct {
	header tds.Header
	bytes  []byte
}

func newObserver(conn *client.Conn, l *Login) *observer {
	w := &observer{conn: conn, findings: findings{config: l.Observing, app: l.Login7.AppName}}
	w.findings.tables = tableFindings{conn: conn, login: l.ForTableCheck}
	w.findings.timer = time.AfterFunc(math.MaxInt64, func() { w.update(w.review) })
	return w
}

// recordLogin records an accepted login. pooled is nil for a dedicated connection.
func (w *observer) recordLogin(l *Login, pooled *backend.Conn, answer *backend.Answer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	config := w.findings.config
	if config.Recorder != nil {
		w.findings.record = config.Recorder.ConnectFrom(readiness.Login{User: l.Login7.UserName, Database: l.Login7.Database, App: w.findings.app}, readiness.Origin{
			Driver: readiness.Driver{Name: driver.Name(l.Login7), TDS: w.conn.Version().String()},
			Host:   l.Login7.HostName, ProcessID: driver.ProcessID(l.Login7),
		})
	}
	if l.Unpooled != "" {
		w.findings.pinUntilDisconnect(l.Unpooled)
		return
	}
	w.shadow = txpool.NewShadow(config.standIns.For(w.conn), config.shadowSettings(), l.Login7, &l.Match, answer, &w.findings)
	w.findings.refusals.Shadow = w.shadow
	w.findings.tables.backend = pooled
	w.findings.tables.subject = tablestore.Subject{Product: answer.Ack.ProgVersion, Login: l.Login7.UserName, Format: savedtables.Format{Version: w.conn.Version()}}
}

// NoteUnreadResults records for the report that a MARS request of an observed client has got error 50028.
func (p *Pool) NoteUnreadResults() {
	w := p.observer
	w.update(func() { w.findings.record.Note(readiness.Cause{Reason: readiness.ReasonUnreadResults}) })
}

// update applies a change, and lets the shadow catch up.
func (w *observer) update(change func()) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.shadow == nil {
		return
	}
	defer w.recoverPanic()
	change()
	w.advance()
}

// recoverPanic keeps a bug in the shadow from ending a session that does not depend on it.
func (w *observer) recoverPanic() {
	if v := recover(); v != nil {
		w.conn.Host().Log.Error("failed to observe a client; please report this as a bug", "panic", v, "stack", string(debug.Stack()))
		w.abandon()
	}
}

// abandon stops observing a client, which then counts as pinned.
func (w *observer) abandon() {
	w.findings.pinUntilDisconnect(statement.OutOfStep.String())
	w.closeShadow()
}

func (w *observer) closeShadow() {
	if w.shadow != nil {
		w.shadow.Close()
	}
	w.shadow = nil
	w.exchanges = nil
	w.endWait()
}

func (w *observer) copyPacket(h tds.Header, packets []byte) packetCopy {
	w.backlog += h.Length + packetOverhead
	return packetCopy{h, bytes.Clone(packets[:h.Length])}
}

// dropFirst removes the first packet of a list.
func (w *observer) dropFirst(list *[]packetCopy) {
	w.backlog -= len((*list)[0].bytes) + packetOverhead
	*list = slices.Delete(*list, 0, 1)
}

// recordRequest records whole packets of a request before they are sent. first means that they begin it.
func (w *observer) recordRequest(packets []byte, first bool) {
	if w == nil {
		return
	}
	w.update(func() {
		if first {
			w.exchanges = append(w.exchanges, exchange{began: time.Now()})
		}
		x := w.lastRunning()
		for rest := packets; x != nil && len(rest) > 0; {
			h, _ := tds.ParseHeader(rest) // Pool has parsed it before
			x.request = append(x.request, w.copyPacket(h, rest))
			rest = rest[h.Length:]
		}
	})
	if first {
		w.countRequest(tds.PacketType(packets[0]))
	}
}

func (w *observer) countRequest(typ tds.PacketType) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := &w.findings
	f.record.Request(w.shadow != nil && !w.shadow.Answered())
	if w.shadow != nil && (typ == tds.PacketSQLBatch || typ == tds.PacketRPC) {
		f.config.Requests(f.app).Inc()
	}
}

// recordAttention records an attention before it is sent. The node sends its own for a timeout or a lost client.
func (w *observer) recordAttention(fromClient bool) {
	w.update(func() {
		if w.lastRunning() == nil {
			w.exchanges = append(w.exchanges, exchange{})
		}
		w.lastRunning().responseEnd.Cancelled = true
		w.lastRunning().endClientWait(fromClient)
	})
}

// recordResponse records one packet of a response: the first in packets, whose header is h.
func (w *observer) recordResponse(h tds.Header, packets []byte) {
	w.update(func() {
		if x := w.firstRunning(); x != nil {
			x.endClientWait(false)
			x.response = append(x.response, w.copyPacket(h, packets))
		}
	})
}

// recordMessageEnd records the end of a response message, which may acknowledge an attention.
func (w *observer) recordMessageEnd(acknowledges bool, tranCount int) {
	w.update(func() {
		x := w.firstRunning()
		if x == nil || x.responseEnd.Cancelled && !acknowledges {
			return
		}
		x.ended = true
		x.took = time.Since(x.began)
		x.responseEnd.TranCount = tranCount
		if w.stopWait != nil {
			w.findings.publish(w.lastRunning() != nil)
		}
	})
}

// firstRunning returns the exchange that the server is answering, or nil.
func (w *observer) firstRunning() *exchange {
	if i := slices.IndexFunc(w.exchanges, func(x exchange) bool { return !x.ended }); i >= 0 {
		return &w.exchanges[i]
	}
	return nil
}

// lastRunning returns the newest exchange, or nil if it has ended.
func (w *observer) lastRunning() *exchange {
	if n := len(w.exchanges); n > 0 && !w.exchanges[n-1].ended {
		return &w.exchanges[n-1]
	}
	return nil
}

// advance passes the shadow all packets that it can take now.
func (w *observer) advance() {
	if !w.mayWait() {
		w.endWait()
	}
	for w.stopWait == nil && len(w.exchanges) > 0 && w.feed(&w.exchanges[0]) {
		x := w.exchanges[0]
		w.exchanges = slices.Delete(w.exchanges, 0, 1)
		cost, outcome := w.shadow.End(x.responseEnd)
		w.recordOutcome(&x, outcome)
		w.findings.recordIdle(w.shadow.Review())
		w.findings.publish(w.lastRunning() != nil)
		if !x.began.IsZero() {
			cost.Took = x.took
			w.findings.record.Answered(cost)
		}
	}
	if w.backlog > maxBacklog { // the client pipelines long requests
		w.abandon()
	}
}

// recordOutcome completes the shadow's outcome of an exchange, and records it.
func (w *observer) recordOutcome(x *exchange, o readiness.Outcome) {
	if x.began.IsZero() {
		return
	}
	o.Waited = x.waited
	o.Canceled = x.canceled
	o.Protected = w.conn.IgnoresErrors()
	w.findings.record.Finished(o)
}

// feed passes the packets of x to the shadow, and reports whether the shadow has the whole exchange.
func (w *observer) feed(x *exchange) bool {
	for len(x.request) > 0 {
		switch lookup := w.shadow.Request(x.request[0].header, x.request[0].bytes); {
		case lookup == nil:
			w.dropFirst(&x.request)
		case w.mayWait():
			w.beginWait(lookup)
			return false
		}
	}
	for len(x.response) > 0 {
		w.findings.refusals.SPID = x.response[0].header.SPID
		w.shadow.Response(x.response[0].header, x.response[0].bytes)
		w.dropFirst(&x.response)
	}
	return x.ended
}

func (w *observer) mayWait() bool { return w.backlog <= maxBacklog && !w.closed }

// beginWait stops the shadow until a lookup has ended, for as long as transaction pooling would wait.
func (w *observer) beginWait(lookup *storedcode.Lookup) {
	stop := make(chan struct{})
	w.stopWait = stop
	w.conn.Go(func() {
		lookup.Wait(time.Now().Add(storedcode.MaxWait), stop)
		w.update(func() {
			if w.stopWait == stop {
				w.endWait()
			}
		})
	})
}

func (w *observer) endWait() {
	if w.stopWait != nil {
		close(w.stopWait)
		w.stopWait = nil
	}
}

// review is called when IdleState.Due has elapsed, or a late lookup has ended.
func (w *observer) review() {
	if len(w.exchanges) == 0 {
		w.findings.recordIdle(w.shadow.Review())
		w.findings.publish(false)
	}
}

func (w *observer) close() {
	if w == nil {
		return
	}
	w.update(func() { w.closed = true }) // the shadow catches up without waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.closeShadow()
	w.findings.timer.Stop()
	w.findings.reportTables()
	w.findings.tables.login.Close()
	w.findings.record.Close()
}
