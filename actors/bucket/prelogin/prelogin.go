// Package prelogin contacts a bucket's server without logging in.
package prelogin

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Probe opens a connection and ends it after PRELOGIN. It asks the governor for that connection, so
// it counts against the bucket's limit. The callbacks must not block.
type Probe struct {
	Federated  bool               // announce support for federated authentication
	Background bool               // see bucket.Request.Background
	Responded  func(tds.PreLogin) // receives the server's response, possibly after cancel
	Done       func()             // called when the probe has succeeded or failed, unless it is canceled
}

// Start starts the probe, and returns without waiting.
func (p Probe) Start(governor bucket.Ref) (cancel func()) {
	c := &probeCredential{p}
	owner := actor.Spawn(governor.System(), "server probe", func() actor.Actor[struct{}] { return c }, actor.With())
	l := c.login()
	r := &bucket.Request{Session: owner.ID(), Key: l.Key, Login: l.Login, Credential: c, Background: p.Background}
	_, r.Digest = l.Key.Holder.Newest(time.Now())
	finish := func() {
		owner.Stop(nil)
		p.Done()
	}
	err := governor.Tell(bucket.Acquire{
		Request: r,
		Watch: func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
			return actor.Watch(g, owner, wrap)
		},
		Reply: func(bucket.Grant) error {
			finish()
			return nil
		},
		Died: bucket.DiedFunc(func(*bucket.Lease) {}),
	})
	if err != nil {
		finish()
	}
	return func() { owner.Stop(nil) }
}

// CheckLogin returns the value of bucket.Config.Check.
func CheckLogin() *bucket.CheckLogin {
	return (&probeCredential{Probe{Responded: func(tds.PreLogin) {}}}).login()
}

// probeCredential acts as the credential.Credential of the connection. A governor grants connections
// only to actors, so it is an actor too.
type probeCredential struct{ probe Probe }

func (*probeCredential) Expires() time.Time                         { return time.Time{} }
func (c *probeCredential) Federated() bool                          { return c.probe.Federated }
func (*probeCredential) Receive(*actor.Context[struct{}], struct{}) {}

func (c *probeCredential) login() *bucket.CheckLogin {
	login, key := backend.Request(&tds.Login7{Version: tds.V74, AppName: "Sluice"}, backend.Match{})
	key.Holder = credential.Fixed(credential.Identity{}, c)
	return &bucket.CheckLogin{Login: &login, Key: key, Credential: c}
}

func (c *probeCredential) Begin(_ context.Context, to credential.Server, _ *tds.Login7) (credential.Exchange, error) {
	c.probe.Responded(to.PreLogin)
	return nil, credential.ErrProbed
}
