package keeper

import (
	"bytes"
	"testing"

	"sluice.internal/sluice.git/limits"
)

func TestForwardedMessagesReachOnlyTheirProcess(t *testing.T) {
	for _, c := range []struct {
		msg            limits.Msg
		request, reply bool
	}{
		{limits.Heartbeat{Session: "a#1/1"}, true, false},
		{limits.Borrow{Loan: "a#1/1-1", Bucket: "b", N: 1}, true, false},
		{limits.Return{Loan: "a#1/1-1"}, true, false},
		{limits.HeartbeatAck{Session: "a#1/1"}, false, true},
		{limits.HeartbeatAck{Session: "a#12/1"}, false, false},
		{limits.Lend{Loan: "a#1/1-1"}, false, true},
		{limits.Lend{Loan: "a#12/1-1"}, false, false},
		{limits.AskConsent{Session: "a#1/1"}, false, false},
		{limits.GiveConsent{Session: "a#1/1"}, false, false},
	} {
		b, err := limits.EncodeMsg(c.msg)
		if err != nil {
			t.Fatal(err)
		}
		msg := append([]byte{tagMsg}, b...)
		_, request := previous.Request(msg)
		_, reply := previous.Reply(msg)
		if request != c.request || reply != c.reply {
			t.Errorf("%#v: forwarded as a request %v, as a reply %v", c.msg, request, reply)
		}
	}
}

func TestForwardedLedgerCallsKeepTheirNumbersApart(t *testing.T) {
	call, _ := encodeTagged(tagCall, relayedCall{Call: 7, Op: []byte("{}")})
	plain, _ := encodeTagged(tagReply, relayedReply{Call: 7})
	if _, ok := previous.Reply(plain); ok {
		t.Error("the reply to the forwarder's own call was passed on")
	}
	var received relayedCall
	if sent, ok := previous.Request(call); !ok || !decodeTagged(sent, tagCall, &received) {
		t.Fatal("the call was not forwarded")
	}
	answer, _ := encodeTagged(tagReply, relayedReply{Call: received.Call})
	if got, ok := previous.Reply(answer); !ok || !bytes.Equal(got, plain) {
		t.Errorf("the previous process got %s, want %s", got, plain)
	}
}

func TestLedgerRepliesReachOnlyThePreviousProcessThatCalled(t *testing.T) {
	call, _ := encodeTagged(tagCall, relayedCall{Call: 7, Op: []byte("{}")})
	plain, _ := encodeTagged(tagReply, relayedReply{Call: 7})
	both := []Forwarder{{Previous: "a#1"}, {Previous: "a#2", Second: true}}
	for _, caller := range both {
		var received relayedCall
		if sent, ok := caller.Request(call); !ok || !decodeTagged(sent, tagCall, &received) {
			t.Fatal("the call was not forwarded")
		}
		answer, _ := encodeTagged(tagReply, relayedReply{Call: received.Call})
		for _, f := range both {
			if got, ok := f.Reply(answer); ok != (f == caller) || ok && !bytes.Equal(got, plain) {
				t.Errorf("for a call of %s, %s got %s", caller.Previous, f.Previous, got)
			}
		}
	}
}

var previous = Forwarder{Previous: "a#1"}
