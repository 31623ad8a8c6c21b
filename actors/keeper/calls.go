package keeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/limits"
)

// The first byte of a message between keepers identifies its content.
const (
	tagMsg   = 'm' // a limits.Msg
	tagCall  = 'c' // a ledger call to relay for the sender
	tagReply = 'r' // the reply to a relayed call
)

// maxRelays limits the calls relayed concurrently for one peer.
const maxRelays = 2

var errFrame = errors.New("keeper: invalid peer message")

// relayedCall is a ledger call that a peer makes on the sender's behalf.
type relayedCall struct {
	Call uint64          `json:"call"`
	Op   json.RawMessage `json:"op"`
}

// relayedReply is the result of a relayed call. Failed means that the ledger did not
// reply.
type relayedReply struct {
	Call   uint64       `json:"call"`
	Failed bool         `json:"failed,omitempty"`
	Reply  limits.Reply `json:"reply"`
}

func (k *Keeper) send(x limits.Send) {
	b, err := limits.EncodeMsg(x.Msg)
	if err != nil {
		k.cfg.Log.Error("failed to send message to peer", "err", err)
		return
	}
	if l, ok := x.Msg.(limits.Lend); ok && l.Try == 0 {
		k.registry.lent.Add(uint64(l.N))
	}
	switch frame := append([]byte{tagMsg}, b...); x.Msg.(type) {
	case limits.Heartbeat, limits.HeartbeatAck:
		k.cfg.SendRenewal(x.To, frame)
	default:
		k.cfg.Send(x.To, frame)
	}
}

// Nudge returns a sync hint: a message that makes a keeper synchronize buckets with the
// ledger now.
func Nudge(buckets ...string) []byte {
	b, _ := limits.EncodeMsg(limits.Nudge{Buckets: buckets}) // cannot fail: the message contains only strings
	return append([]byte{tagMsg}, b...)
}

// IsNudge reports whether msg is a sync hint (see [Nudge]). Unlike other messages, a
// hint may be forwarded, or delivered to a process other than its addressee.
func IsNudge(msg []byte) bool {
	_, ok := decodeLimitsMsg(msg).(limits.Nudge)
	return ok
}

func (k *Keeper) read(c *actor.Context[Msg], m Received) error {
	if len(m.Bytes) == 0 {
		return fmt.Errorf("%w: empty", errFrame)
	}
	body := m.Bytes[1:]
	switch m.Bytes[0] {
	case tagMsg:
		e, err := k.registry.decode(m.From, body)
		if err != nil {
			return err
		}
		k.step(c, e)
		return nil
	case tagCall:
		var r relayedCall
		if err := json.Unmarshal(body, &r); err != nil {
			return fmt.Errorf("%w: %w", errFrame, err)
		}
		op, err := limits.DecodeOp(r.Op)
		if err != nil {
			return err
		}
		k.relay(m.From, r.Call, op)
		return nil
	case tagReply:
		var r relayedReply
		if err := json.Unmarshal(body, &r); err != nil {
			return fmt.Errorf("%w: %w", errFrame, err)
		}
		if k.callsViaPeers[r.Call] {
			delete(k.callsViaPeers, r.Call)
			k.step(c, limits.Answer{Call: r.Call, Reply: r.Reply, Failed: r.Failed})
		}
		return nil
	}
	return fmt.Errorf("%w: first byte is %#x", errFrame, m.Bytes[0])
}

// call starts a ledger call, directly or through a peer.
func (k *Keeper) call(x limits.CallLedger) {
	if x.Via != "" {
		k.callVia(x)
		return
	}
	k.runAsync(func() Msg {
		reply, err := k.callLedger(x.Op)
		k.registry.intake.put(limits.Answer{Call: x.Call, Reply: reply, Failed: err != nil})
		return ledgerResult{calledDirectly: true, err: err}
	})
}

func (k *Keeper) callLedger(op limits.Op) (limits.Reply, error) {
	ctx, cancel := context.WithTimeout(k.ctx, k.cfg.CallTimeout)
	defer cancel()
	reply, err := k.cfg.Ledger.Do(ctx, op)
	if err != nil && k.ctx.Err() == nil {
		k.cfg.Log.Debug("ledger call failed", "op", limits.OpName(op), "err", err)
	}
	return reply, err
}

// runAsync runs f on a goroutine and sends its result to the keeper.
func (k *Keeper) runAsync(f func() Msg) {
	k.workers.Go(func() { _ = k.self.Send(k.ctx, f()) })
}

func (k *Keeper) callVia(x limits.CallLedger) {
	op, err := limits.EncodeOp(x.Op)
	if err == nil {
		op, err = json.Marshal(relayedCall{x.Call, op})
	}
	if err != nil {
		k.cfg.Log.Error("failed to start ledger call", "err", err)
	} else {
		k.callsViaPeers[x.Call] = true
		k.cfg.SendRenewal(x.Via, append([]byte{tagCall}, op...))
	}
	k.runAsync(func() Msg { // reports a timeout, which the node ignores if the reply arrives first
		ctx, cancel := context.WithTimeout(k.ctx, k.cfg.CallTimeout)
		defer cancel()
		<-ctx.Done()
		return ledgerResult{answer: limits.Answer{Call: x.Call, Failed: true}}
	})
}

// relay makes a ledger call for a peer. This is as safe as a retry by the peer: every
// call is numbered, and a slot renewal counts from when the peer sent the call.
func (k *Keeper) relay(from limits.Process, call uint64, op limits.Op) {
	if k.relayedPerPeer[from] >= maxRelays {
		return
	}
	k.relayedPerPeer[from]++
	k.registry.relayed.Add(1)
	k.runAsync(func() Msg {
		reply, err := k.callLedger(op)
		return ledgerResult{answer: limits.Answer{Call: call, Reply: reply, Failed: err != nil}, relay: from, calledDirectly: true, err: err}
	})
}

func (k *Keeper) handleLedgerResult(c *actor.Context[Msg], m ledgerResult) {
	switch {
	case m.calledDirectly && m.err == nil:
		k.recordLedgerSuccess()
	case m.calledDirectly && k.ctx.Err() == nil:
		k.recordLedgerFailure(m.err)
	}
	if m.relay == "" {
		if !m.calledDirectly {
			delete(k.callsViaPeers, m.answer.Call)
			k.step(c, m.answer)
		}
		return
	}
	if k.relayedPerPeer[m.relay]--; k.relayedPerPeer[m.relay] <= 0 {
		delete(k.relayedPerPeer, m.relay)
	}
	b, err := json.Marshal(relayedReply{m.answer.Call, m.answer.Failed, m.answer.Reply})
	if err != nil {
		k.cfg.Log.Error("failed to deliver ledger reply", "err", err)
		return
	}
	k.cfg.SendRenewal(m.relay, append([]byte{tagReply}, b...))
}
