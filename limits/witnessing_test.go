package limits

import (
	"slices"
	"testing"
	"time"
)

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

// answerHeartbeats advances the clock by d, while the given processes acknowledge every heartbeat.
func (r *rig) answerHeartbeats(d time.Duration, witnesses ...Process) {
	r.t.Helper()
	r.step(Peers{Processes: witnesses})
	for end := r.now + d; r.now < end; {
		r.wait(r.n.p.Heartbeat)
		for _, m := range takeMessages[Heartbeat](r) {
			for _, w := range witnesses {
				r.step(Received{w, HeartbeatAck{Session: m.Session, Witness: w.Name(), Seq: m.Seq, Boot: string(w)}})
			}
		}
	}
}

func (r *rig) expectMissing(when string, want ...string) {
	r.t.Helper()
	if got := r.n.View(r.now).MissingWitnesses; !slices.Equal(got, want) {
		r.t.Fatalf("%s: the missing witnesses are %q, want %q", when, got, want)
	}
}

func TestMissingWitnessesAreReportedAfterTheSlotTimeout(t *testing.T) {
	p := rigParams("z", "y", "x")
	r := newJoinedRig(t, 0, p, 4)
	r.answerHeartbeats(p.Hold / 2)
	r.expectMissing("soon after joining")
	r.answerHeartbeats(p.Hold / 2)
	r.expectMissing("with no witness", "x", "y", "z")
	r.answerHeartbeats(p.Hold, "y#1")
	r.expectMissing("with a minority", "x", "z")
	r.answerHeartbeats(4*p.Heartbeat, "x#1", "y#1")
	r.expectMissing("with a majority")
	r.answerHeartbeats(2*p.Hold, "x#1", "y#1")
	r.expectMissing("with a lasting majority")
	r.answerHeartbeats(p.Hold-2*p.Heartbeat, "x#1")
	r.expectMissing("soon after losing the majority")
	r.answerHeartbeats(2*p.Heartbeat, "x#1")
	r.expectMissing("after losing the majority", "y", "z")
}

func TestFirstWitnessOfAFleetMissesTheOthers(t *testing.T) {
	p := rigParams("a", "b", "c")
	r := newJoinedRig(t, 0, p, 4)
	r.wait(p.Hold)
	r.expectMissing("alone", "b", "c")
}

func TestNoWitnessIsMissingIfNoneIsConfigured(t *testing.T) {
	r := newJoinedRig(t, 0, rigParams(), 4)
	r.wait(2 * r.n.p.Hold)
	r.expectMissing("without witnesses")
}

// The new process of a witness voids the promises of the old one, so the node briefly has no majority.
func TestUpgradeOfAWitnessIsNotReported(t *testing.T) {
	p := rigParams("w")
	r := newJoinedRig(t, 0, p, 4)
	r.answerHeartbeats(2*p.Hold, "w#1")
	r.answerHeartbeats(p.Heartbeat, "w#2")
	r.wait(p.Heartbeat)
	if heard := r.n.View(r.now).Witnesses; heard != 0 {
		t.Fatalf("the node still relies on %d witnesses", heard)
	}
	r.expectMissing("during the upgrade")
	r.answerHeartbeats(2*p.Hold, "w#2")
	r.expectMissing("after the upgrade")
}
