package keeper

import (
	"encoding/json"
	"strings"

	"sluice.internal/sluice.git/limits"
)

// After an upgrade, a node's previous process reaches other nodes through the process that has the fleet ports, called
// the forwarder. The receiving node treats the forwarder as the sender. That only decides where it sends the reply,
// because heartbeat acknowledgements, loans and ledger calls each name the ledger session that they belong to. The
// receiving node therefore needs no support for forwarding.

// Flags in the number of a forwarded ledger call. They keep the numbers apart: every process counts its calls from 1.
const (
	forwardedCallBit = 1 << 63
	secondProcessBit = 1 << 62
)

// Forwarder forwards the messages of one of the node's two previous processes.
type Forwarder struct {
	Previous limits.Process
	Second   bool // must differ between the two processes' Forwarders
}

func (f Forwarder) callFlags() uint64 {
	if f.Second {
		return forwardedCallBit | secondProcessBit
	}
	return forwardedCallBit
}

// Request returns what to send to a peer for a message of the node's previous process. ok is false for messages
// sent as a witness, a lender or a failure detector, because peers know only the forwarder in those roles.
func (f Forwarder) Request(msg []byte) (_ []byte, ok bool) {
	var call relayedCall
	if decodeTagged(msg, tagCall, &call) {
		call.Call |= f.callFlags()
		return encodeTagged(tagCall, call)
	}
	switch decodeLimitsMsg(msg).(type) {
	case limits.Heartbeat, limits.Borrow, limits.Return, limits.Nudge:
		return msg, true
	}
	return nil, false
}

// Reply returns what to pass to the node's previous process for a peer's message. ok is false unless
// the message answers one from Request.
func (f Forwarder) Reply(msg []byte) (_ []byte, ok bool) {
	var reply relayedReply
	if decodeTagged(msg, tagReply, &reply) && reply.Call&(forwardedCallBit|secondProcessBit) == f.callFlags() {
		reply.Call &^= f.callFlags()
		return encodeTagged(tagReply, reply)
	}
	switch m := decodeLimitsMsg(msg).(type) {
	case limits.HeartbeatAck:
		return msg, m.Session.Process() == f.Previous
	case limits.Lend: // a loan's id begins with the borrower's session
		return msg, strings.HasPrefix(m.Loan, string(f.Previous)+"/")
	}
	return nil, false
}

// decodeLimitsMsg returns the limits.Msg in msg, or nil if it has none.
func decodeLimitsMsg(msg []byte) limits.Msg {
	if len(msg) == 0 || msg[0] != tagMsg {
		return nil
	}
	m, _ := limits.DecodeMsg(msg[1:])
	return m
}

func decodeTagged(msg []byte, tag byte, into any) bool {
	return len(msg) > 0 && msg[0] == tag && json.Unmarshal(msg[1:], into) == nil
}

func encodeTagged(tag byte, v any) (msg []byte, ok bool) {
	b, err := json.Marshal(v)
	return append([]byte{tag}, b...), err == nil
}
