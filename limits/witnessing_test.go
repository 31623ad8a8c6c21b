package limits

import "testing"

// During an upgrade, the new process sends no witness replies while the old one is the
// witness. The new process may consent in place of the old one only after it has been
// the witness for longer than a promise lasts.
func TestWitnessTurnedOn(t *testing.T) {
	p := rigParams("a")
	r := newJoinedRig(t, 0, p, 4)
	consents := func() []GiveConsent {
		r.step(Received{"c#1", AskConsent{"d#1/1"}})
		return takeMessages[GiveConsent](r)
	}
	r.step(Witnessing{On: false})
	r.wait(2 * p.Hold)
	r.step(Received{"c#1", Heartbeat{Session: "c#1/1", Seq: 1, Config: p.Fingerprint()}})
	if acks, given := takeMessages[HeartbeatAck](r), consents(); len(acks)+len(given) > 0 {
		t.Errorf("a witness that is off answered %v, %v", acks, given)
	}
	r.step(Witnessing{On: true})
	if given := consents(); len(given) != 1 || given[0].Consent.Old {
		t.Errorf("right after it was turned on: %+v", given)
	}
	r.wait(2 * p.Hold)
	if given := consents(); len(given) != 1 || !given[0].Consent.Old {
		t.Errorf("after all earlier promises have expired: %+v", given)
	}
}

func TestOnlyNamedWitnessesAreTurnedOn(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams("w"), 4)
	r.step(Witnessing{On: true})
	if r.n.View(r.now).Witness {
		t.Error("the node is a witness")
	}
}
