package client

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/tds"
)

// Input is the client's packets. Only the goroutine that reads the client may use it.
type Input interface {
	// Next returns the first buffered packet, reading until it is whole.
	Next() (tds.Header, []byte, error)
	// Buffered returns what has been read and not taken.
	Buffered() []byte
	// Take consumes n buffered bytes.
	Take(n int)
}

// Input returns the client's packets.
func (c *Conn) Input() Input { return input{c} }

// SkipMessage reads the rest of a request that will not be served, so that the client is ready
// to read the reason. It returns true if the client gives the request up by an attention.
func (c *Conn) SkipMessage() (attention bool) { return c.ScanMessage(func([]byte) {}) }

// ScanMessage is SkipMessage for a caller that needs to see the payload of each packet.
func (c *Conn) ScanMessage(see func(payload []byte)) (attention bool) {
	for {
		h, packet, err := c.Input().Next()
		if err != nil {
			return false
		}
		see(packet[tds.HeaderSize:])
		c.stream.Take(h.Length)
		if h.EOM() {
			return h.Type == tds.PacketAttention
		}
	}
}

// SkipLastMessage is SkipMessage with a timeout, before the connection is closed.
func (c *Conn) SkipLastMessage() {
	_ = c.socket.SetReadDeadline(time.Now().Add(c.host.Grace))
	c.SkipMessage()
}

// Forward sends whole packets of a response; eom means that a message ends with them. If a
// timeout has cancelled the request, the timeout's error ends the response.
func (c *Conn) Forward(packets []byte, eom bool) error {
	t := &c.timeouts
	if why := t.cancelled.Load(); why != nil && (eom || t.told) {
		if t.told { // what follows acknowledges the node's attention
			return nil
		}
		t.told, packets = true, c.endWith(packets, why)
	}
	c.bytesOut.Add(uint64(len(packets)))
	return c.stream.Send(packets)
}

// Packets splits the tokens of a response into packets.
func (c *Conn) Packets(tokens []byte) []byte {
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, int(c.size), tokens)
}

// Reply sends a response of the node. It fails if the client does not read it in time.
func (c *Conn) Reply(tokens []byte) error {
	packets := c.Packets(tokens)
	c.bytesOut.Add(uint64(len(packets)))
	return c.sendInTime(packets)
}

func (c *Conn) sendInTime(packets []byte) error {
	limit := time.Now().Add(c.host.Grace)
	_ = c.socket.SetWriteDeadline(limit)
	c.lane.AnswerBy(limit)
	defer func() {
		_ = c.socket.SetWriteDeadline(time.Time{})
		c.lane.AnswerBy(time.Time{})
	}()
	return c.stream.Send(packets)
}

// ReplyFatal sends error tokens as the last response before the connection is closed. done is
// the kind of DONE token that ends it.
func (c *Conn) ReplyFatal(errors []byte, done tds.Token) error {
	return c.sendInTime(c.fatalPackets(errors, done))
}

// Fatal sends an error of the node, after which the connection must be closed.
func (c *Conn) Fatal(e *refusal.Error) { _ = c.ReplyFatal(c.AppendRefusal(nil, e), tds.TokenDone) }

func (c *Conn) fatalPackets(errors []byte, kind tds.Token) []byte {
	done := tds.Done{Kind: kind, Status: tds.DoneError | tds.DoneServerError}
	if c.quirks.Fatal == driver.FatalWithMore {
		done.Status |= tds.DoneMore
	}
	packets := c.Packets(done.Append(errors, c.version))
	if c.quirks.Fatal == driver.FatalTruncated {
		packets = packets[:len(packets)-1]
	}
	return packets
}

// Refuse answers the login with an error, and closes the connection.
func (c *Conn) Refuse(err error) {
	tokens, _ := c.ReportError(err)
	_ = c.sendInTime(c.Packets(tds.Done{Status: tds.DoneError}.Append(tokens, c.version)))
	c.Close(bucket.Unused, err)
}

// ReportError counts an error and returns its tokens: the server's own if the server refused a
// login, else the node's. fatal means that drivers close their connection after this error.
func (c *Conn) ReportError(err error) (tokens []byte, fatal bool) {
	kind, own := "login_refused", (*refusal.Error)(nil)
	if refused := (*backend.LoginError)(nil); errors.As(err, &refused) {
		tokens = refused.Tokens(nil, c.version)
	} else {
		if !errors.As(err, &own) {
			own = &refusal.Error{Cause: refusal.Internal}
		}
		tokens, kind = c.AppendRefusal(nil, own), own.Cause.String()
		if own.Waited > 0 {
			c.Spent(own.Waited, 0)
		}
	}
	if c.Bucket() != nil {
		c.countError(kind)
	} else if own != nil {
		c.host.Metrics.Dropped(kind).Inc()
	}
	return tokens, own == nil || own.Closes()
}

// AppendRefusal appends the tokens of an error of the node, with the names of node and bucket.
func (c *Conn) AppendRefusal(dst []byte, e *refusal.Error) []byte {
	return e.At(c.host.Node, c.bucketID()).Tokens(dst, c.version, c.host.ErrorStyle)
}

// Error returns an error of the node that names the node and the client's bucket.
func (c *Conn) Error(cause refusal.Cause, err error, detail string) *refusal.Error {
	return &refusal.Error{Cause: cause, Bucket: c.bucketID(), Node: c.host.Node, Err: err, Detail: detail}
}

// Unreachable returns the error for a bucket whose governor did not take a message.
func (c *Conn) Unreachable(err error) *refusal.Error {
	if errors.Is(err, actor.ErrStopped) {
		return c.Error(refusal.BucketRemoved, nil, "")
	}
	return c.Error(refusal.Overloaded, nil, "")
}

func (c *Conn) bucketID() string {
	if c.Bucket() == nil {
		return ""
	}
	return c.Bucket().ID
}

// FailedDone is the token that ends the response to a failed request of some type.
func FailedDone(typ tds.PacketType) tds.Done {
	if typ == tds.PacketRPC {
		return tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneError}
	}
	return tds.Done{Kind: tds.TokenDone, Status: tds.DoneError}
}

// endWith puts an error before the DONE at the end of a response. If the last packet does not
// hold that whole DONE, it returns nothing, and the client only sees its connection close.
func (c *Conn) endWith(packets []byte, e *refusal.Error) []byte {
	last := 0
	for next := 0; next < len(packets); {
		h, err := tds.ParseHeader(packets[next:])
		if err != nil {
			return nil
		}
		last, next = next, next+h.Length
	}
	if len(packets) < last+tds.HeaderSize {
		return nil
	}
	payload := packets[last+tds.HeaderSize:]
	done, ok := tds.FinalDone(payload, c.version)
	if !ok {
		return nil
	}
	size := len(tds.Done{Kind: done.Kind}.Append(nil, c.version))
	tokens := c.AppendRefusal(append([]byte(nil), payload[:len(payload)-size]...), e)
	return append(append([]byte(nil), packets[:last]...), c.fatalPackets(tokens, done.Kind)...)
}
