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

// probe is a credential.Credential that closes its connection after PRELOGIN, without logging in.
// It is also the actor that owns the request for that connection.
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

// probeBucket reads a server's PRELOGIN response, within the bucket's limits. It does not block.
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
