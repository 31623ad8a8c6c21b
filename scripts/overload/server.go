package main

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/internal/scripted"
	"sluice.internal/sluice.git/scripts/rig"
)

const database = "app"

// engine answers the clients' calls without executing them, so that it uses little CPU time. One
// server with this engine stands for all buckets of a fleet. Each bucket has its own login.
type engine struct {
	*tsql.Engine
	queryTime atomic.Int64           // nanoseconds
	stall     atomic.Pointer[window] // calls that arrive in it begin at its end
	executed  atomic.Int64           // statements of calls
	catalog   scripted.Catalog
}

func startServer(buckets int) (*sandbox.Server, *engine, error) {
	inner, err := tsql.New(tsql.Options{Databases: []string{database}})
	if err != nil {
		return nil, nil, err
	}
	e, logins := &engine{Engine: inner}, map[string]sandbox.Login{}
	for i := range buckets {
		logins[rig.BucketName(i)] = sandbox.Login{Password: rig.Password}
	}
	s, err := sandbox.Start(sandbox.Options{Engine: e, Logins: logins, Encryption: sandbox.EncryptionOff})
	return s, e, err
}

// callTime returns how long a call takes that arrives now.
func (e *engine) callTime(now time.Time) time.Duration {
	d := time.Duration(e.queryTime.Load())
	if stall := e.stall.Load(); stall != nil && stall.contains(now) {
		d += stall.to.Sub(now)
	}
	return d
}

// NewSession implements sandbox.Engine.
func (e *engine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	if err != nil {
		return nil, err
	}
	return session{scripted.NewSession(s, database, &e.catalog), e}, nil
}

type session struct {
	*scripted.Session
	engine *engine
}

func (s session) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	if len(params) == 0 || params[len(params)-1].Name != callParam {
		return s.Session.Execute(ctx, proc, params, sink)
	}
	if !rig.Sleep(ctx, s.engine.callTime(time.Now())) {
		return ctx.Err()
	}
	s.engine.executed.Add(1)
	const curCmdUpdate = 0xC5
	sink.Done(tsql.Done{CurCmd: curCmdUpdate, Count: 1, HasCount: true})
	sink.ReturnStatus(0)
	return nil
}
