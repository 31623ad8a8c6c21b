package client

import (
	"errors"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Wire reads a client's packets and writes responses to it, in the form that its driver needs. It
// counts that traffic, and takes no lock.
type Wire struct {
	profile *Profile
	stream  packets.Conn                    // the packet stream, on top of TLS and MARS
	backlog atomic.Pointer[responseBacklog] // nil unless a write of the current response could have blocked

	requests     atomic.Uint64
	bytesOut     atomic.Uint64
	stalledAt    atomic.Int64                  // connection age when the wait for more request data began; 0: not waiting
	timeoutError atomic.Pointer[refusal.Error] // why a timeout has cancelled the running request; nil: none has
	errorSent    bool                          // the timeout error was sent; only the response's reader uses this
	served       bool                          // see Conn.Served; guarded by Conn.mu, and stored here because it fits the padding
	link         liveness.WatchState           // the state in Host.Links; guarded and stored like served
	writingAt    atomic.Uint32                 // when the current write began (see beginWrite); 0: no write is in progress
}

// Input reads the client's packets. Only the goroutine that reads the client may use it.
type Input interface {
	// Next returns the first buffered packet, reading until it is whole.
	Next() (tds.Header, []byte, error)
	// Buffered returns the bytes that have been read but not consumed.
	Buffered() []byte
	// Take consumes n buffered bytes.
	Take(n int)
}

// Input returns the client's packets.
func (w *Wire) Input() Input { return input{w} }

// SkipMessage reads the rest of a request that will not be served, so that the client is ready to
// read the reason. It returns true if the client cancels the request with an attention.
func (w *Wire) SkipMessage() (attention bool) { return ScanMessage(w.Input(), func([]byte) {}) }

// ScanMessage is SkipMessage for a caller that needs to see the payload of each packet.
func ScanMessage(in Input, see func(payload []byte)) (attention bool) {
	for {
		h, packet, err := in.Next()
		if err != nil {
			return false
		}
		see(packet[tds.HeaderSize:])
		in.Take(h.Length)
		if h.EOM() {
			return h.Type == tds.PacketAttention
		}
	}
}

// SkipLastMessage is SkipMessage with a timeout, for use just before the connection is closed.
func (w *Wire) SkipLastMessage() {
	_ = w.profile.socket.SetReadDeadline(time.Now().Add(w.profile.host.Grace))
	w.SkipMessage()
}

// Forward sends whole packets of a response; eom means that a message ends with them. If a
// timeout has cancelled the request, the timeout's error ends the response.
func (w *Wire) Forward(packets []byte, eom bool) error {
	packets, ok := w.outgoing(packets, eom)
	switch {
	case !ok:
		return nil
	case w.Backlogged():
		return w.backlog.Load().Send(packets)
	}
	return w.write(packets)
}

// outgoing counts packets of a response, and returns those to send. ok is false if they are dropped.
func (w *Wire) outgoing(packets []byte, eom bool) (_ []byte, ok bool) {
	if why := w.timeoutError.Load(); why != nil && (eom || w.errorSent) {
		if w.errorSent { // drop the rest, which only acknowledges the node's attention
			return nil, false
		}
		w.errorSent, packets = true, w.endWithError(packets, why)
	}
	total := w.bytesOut.Add(uint64(len(packets)))
	w.profile.host.Sends.Spend(w.profile.socket, len(packets), total)
	return packets, true
}

// write blocks until the client has accepted the bytes, which counts as a stall.
func (w *Wire) write(packets []byte) error {
	defer w.endWrite(w.beginWrite())
	if below := w.withUnsent(); below != nil {
		if _, err := below.Write(nil); err != nil {
			return err
		}
	}
	return w.stream.Send(packets)
}

// Packets splits the tokens of a response into packets.
func (w *Wire) Packets(tokens []byte) []byte {
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, int(w.profile.packetSize), tokens)
}

// Reply sends the node's own responses, in one write. It fails if the client does not read them in time.
// After a backlog they have no deadline, because the client must read that first.
func (w *Wire) Reply(responses ...[]byte) error {
	var packets []byte
	for _, tokens := range responses {
		packets = tds.AppendMessage(packets, tds.PacketReply, 0, 0, int(w.profile.packetSize), tokens)
	}
	w.bytesOut.Add(uint64(len(packets)))
	if w.Backlogged() {
		return w.backlog.Load().Send(packets)
	}
	return w.sendWithTimeout(packets)
}

func (w *Wire) sendWithTimeout(packets []byte) error {
	limit := time.Now().Add(w.profile.host.Grace)
	_ = w.profile.socket.SetWriteDeadline(limit)
	w.profile.hello.lane.AnswerBy(limit)
	defer func() {
		_ = w.profile.socket.SetWriteDeadline(time.Time{})
		w.profile.hello.lane.AnswerBy(time.Time{})
	}()
	if err := w.AwaitBacklog(); err != nil {
		return err
	}
	return w.stream.Send(packets)
}

// ReplyFatal sends error tokens as the last response before the connection is closed. done is
// the kind of DONE token that ends it.
func (w *Wire) ReplyFatal(errors []byte, done tds.Token) error {
	return w.sendWithTimeout(w.fatalPackets(errors, done))
}

// Fatal sends a Sluice error, after which the connection must be closed.
func (w *Wire) Fatal(e *refusal.Error) { _ = w.ReplyFatal(w.AppendRefusal(nil, e), tds.TokenDone) }

func (w *Wire) fatalPackets(errors []byte, kind tds.Token) []byte {
	done := tds.Done{Kind: kind, Status: tds.DoneError | tds.DoneServerError}
	switch w.profile.hello.quirks.Fatal {
	case driver.FatalWithMore:
		done.Status |= tds.DoneMore
	case driver.FatalWithoutServerError:
		done.Status = tds.DoneError
	}
	packets := w.Packets(done.Append(errors, w.profile.hello.version))
	if w.profile.hello.quirks.Fatal == driver.FatalTruncated {
		packets = packets[:len(packets)-1]
	}
	return packets
}

// ReportError counts an error and returns its tokens: the server's own if the server refused a
// login, else the node's. fatal means that drivers close their connection after this error.
func (w *Wire) ReportError(err error) (tokens []byte, fatal bool) {
	if refused, ok := errors.AsType[*backend.LoginError](err); ok {
		w.CountRefusedLogin(refused)
		return refused.Tokens(nil, w.profile.hello.version), true
	}
	own, ok := errors.AsType[*refusal.Error](err)
	if !ok {
		own = &refusal.Error{Cause: refusal.Internal}
	}
	if own.Waited > 0 {
		account{w.profile}.AddLeases(own.Waited, 0)
	}
	account{w.profile}.addRefusal(own)
	return w.AppendRefusal(nil, own), own.Closes()
}

// AppendRefusal appends the tokens of a Sluice error, with the names of node and bucket.
func (w *Wire) AppendRefusal(dst []byte, e *refusal.Error) []byte {
	return e.At(w.profile.host.Node, w.profile.bucketID()).Tokens(dst, w.profile.hello.version, w.profile.host.ErrorStyle)
}

// endWithError returns the last packets of a response, with e inserted before the final DONE token.
// It returns nil if a part of that token was sent before the timeout. The client then gets no error,
// and only sees its connection close.
func (w *Wire) endWithError(packets []byte, e *refusal.Error) []byte {
	payload := relay.Payload(packets)
	done, ok := tds.FinalDone(payload, w.profile.hello.version)
	if !ok {
		return nil
	}
	size := len(tds.Done{Kind: done.Kind}.Append(nil, w.profile.hello.version))
	return w.fatalPackets(w.AppendRefusal(payload[:len(payload)-size], e), done.Kind)
}

// TimedOut reports whether a timeout has cancelled the running request. Forward then needs all
// packets of the final DONE token in one call; see relay.Tail.
func (w *Wire) TimedOut() bool { return w.timeoutError.Load() != nil }

// CountRequest counts a request of the client, and returns how many it has sent.
func (w *Wire) CountRequest(typ tds.PacketType) uint64 {
	if b := w.profile.Bucket(); b != nil {
		Inc(b.Metrics.Requests[typ])
	}
	return w.requests.Add(1)
}

// CountPacket counts a packet of the client.
func (w *Wire) CountPacket(typ tds.PacketType) { Inc(w.profile.Bucket().Metrics.ClientPackets[typ]) }

// FailedDone returns the token that ends the response to a failed request of the given type.
func FailedDone(typ tds.PacketType) tds.Done {
	if typ == tds.PacketRPC {
		return tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneError}
	}
	return tds.Done{Kind: tds.TokenDone, Status: tds.DoneError}
}
