package session

import (
	"sync"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/refusal"
)

// owner is the client.Owner of a connection: it turns calls into messages to its actor.
type owner struct {
	ref     Ref
	started sync.Mutex // locked until ref is set
}

// start spawns the actor.
func (o *owner) start(system *actor.System, kind string, a actor.Actor[Msg]) {
	o.started.Lock()
	defer o.started.Unlock()
	o.ref = actor.Spawn(system, kind, func() actor.Actor[Msg] { return a }, options)
}

// awaitRef waits until ref is set. The actor must call it first, because the actor may run
// before start has returned.
func (o *owner) awaitRef() {
	o.started.Lock()
	defer o.started.Unlock()
}

func (o *owner) ID() actor.ID { return o.ref.ID() }

func (o *owner) Closed(how bucket.GiveBack, err error) { o.tell(connEnded{how, err}, err) }

func (o *owner) RolledBack(how bucket.GiveBack, why error) { o.tell(rolledBack{how}, why) }

// tell sends m, and stops the actor if its mailbox is full. The bucket then reclaims the lease.
func (o *owner) tell(m Msg, reason error) {
	if o.ref.Tell(m) != nil {
		o.ref.Stop(reason)
	}
}

func (o *owner) Expired() bool { return o.ref.Tell(drain{refusal.SessionExpired}) == nil }

func (o *owner) BackendDied(l *bucket.Lease) { _ = o.ref.Tell(backendDied{l}) }

func (o *owner) Stop(reason error) { o.ref.Stop(reason) }

func (o *owner) Watch(governor *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
	return actor.Watch(governor, o.ref, wrap)
}
