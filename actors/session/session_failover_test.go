package session

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func refuseAsMirror() tdstest.Step {
	return tdstest.LoginFail(tds.ServerError{Number: 954, Class: 14, Text: "mirror"})
}

// The node connects to the mirroring partner in the same slot, without telling the client.
func TestRelayedLoginFollowsTheMirroringPartner(t *testing.T) {
	t.Parallel()
	partner := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), loop(answerAll)})
	announce := tds.EnvChange{Type: tds.EnvMirrorPartner, New: strings.Replace(partner.Addr(), ":", ",", 1)}.Append(nil)
	first := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(announce), loop(answerAll)}, tdstest.Script{plainBegin(), refuseAsMirror()})
	n := startNode(t, first.Addr(), func(o *setup) { o.limit = 1 })
	for _, principal := range []*tdstest.Server{first, partner} {
		c := n.dial()
		sendPreLogin(t, c)
		r, err := c.SendLogin(integrated())
		if err != nil || r.Err() != nil || len(r.EnvChanges(tds.EnvMirrorPartner)) > 0 {
			t.Fatal(err, r.Err(), r.EnvChanges(tds.EnvMirrorPartner))
		}
		query(t, c, "SELECT n")
		if got := len(received(principal, tds.PacketSQLBatch)); got != 1 {
			t.Errorf("the principal got %d batches", got)
		}
		_ = c.Close()
		n.awaitGauges(0, 0, 0)
	}
}

// An NTLM login cannot be repeated by the node, so the client's next login goes to the other server.
func TestNTLMLoginFindsThePrimaryAtTheSecondAttempt(t *testing.T) {
	t.Parallel()
	response := tdstest.Expect(tds.PacketSSPI, nil)
	mirror := newServer(t, tdstest.Script{plainBegin(), sspiStep("first"), response, refuseAsMirror()})
	principal := newServer(t, tdstest.Script{plainBegin(), sspiStep("second"), response, tdstest.LoginOK(), loop(answerAll)})
	n := startNode(t, mirror.Addr(), func(o *setup) { o.target.FailoverAddresses = []string{principal.Addr()} })
	if _, r := ntlmLogin(t, n, "sluice.example"); !slices.Equal(errorNumbers(r), []int32{954}) {
		t.Fatalf("the first login got %v", errorNumbers(r))
	}
	if _, r := ntlmLogin(t, n, "sluice.example"); r.Err() != nil {
		t.Fatal(r.Err())
	}
}
