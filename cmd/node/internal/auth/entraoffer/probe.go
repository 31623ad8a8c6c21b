package entraoffer

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// probe finds out whether a server offers Entra ID. It acts as the credential.Credential of a new
// connection, but ends the connection after PRELOGIN instead of logging in. A governor grants
// connections only to actors, so probe is an actor too.
type probe struct{ result atomic.Uint32 }

func (*probe) Expires() time.Time                         { return time.Time{} }
func (*probe) Federated() bool                            { return true }
func (*probe) Receive(*actor.Context[struct{}], struct{}) {}

func (p *probe) Begin(_ context.Context, to credential.Server, _ *tds.Login7) (credential.Exchange, error) {
	a := notOffered
	if to.PreLogin.FedAuthRequired != 0 {
		a = offered
	}
	p.result.Store(uint32(a))
	return nil, credential.ErrProbed
}

// probeBucket starts a probe of b's server, and returns without waiting. The callback done gets the
// result. The probe asks the governor for its connection, so it counts against the bucket's limit.
func probeBucket(b *session.Bucket, done func(probeResult)) {
	p := new(probe)
	owner := actor.Spawn(b.Governor.System(), "Entra ID probe", func() actor.Actor[struct{}] { return p }, actor.With())
	login, key := backend.Request(&tds.Login7{Version: tds.V74, AppName: "Sluice"}, backend.Match{})
	key.Holder = credential.Fixed(credential.Identity{}, p)
	r := &bucket.Request{Session: owner.ID(), Key: key, Login: &login, Credential: p}
	_, r.Digest = key.Holder.Newest(time.Now())
	finish := func() {
		owner.Stop(nil)
		done(probeResult(p.result.Load()))
	}
	err := b.Governor.Tell(bucket.Acquire{
		Request: r,
		Watch: func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
			return actor.Watch(g, owner, wrap)
		},
		Reply: func(bucket.Grant) error {
			finish()
			return nil
		},
		Died: func(*bucket.Lease) {},
	})
	if err != nil {
		finish()
	}
}
