package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// Bounds of the random time that the server takes for each message.
const (
	minMessageTime = time.Millisecond
	maxMessageTime = 5 * time.Millisecond
)

// scriptedEngine is the engine of the realistic workload. The embedded engine keeps
// settings, transactions and the current database; tenants' statements are scripted.
type scriptedEngine struct {
	*tsql.Engine
	workTime, catalogTime, compileTime time.Duration
	// loadEnded is set after the load, and turns off the delay of catalog queries. With the delay, the
	// node's routine catalog checks would always occupy a server connection. The final check would
	// mistake that connection for one that a client still holds.
	loadEnded atomic.Bool
	catalog   tenantCatalog
	plans     planCache
	journal   journal
	hang      *hang

	stalledUntil             atomic.Int64 // Unix nanoseconds
	catalogQueries, notReset atomic.Int64
}

func startScriptedServer(ctx context.Context, o options, l layout) (*sandbox.Server, *scriptedEngine, error) {
	config := serverOptions(o, l)
	objects := map[string][]string{}
	for revision, name := range templates() {
		objects[name] = tenantObjects(revision)
	}
	inner, err := newDatabases(ctx, tsql.Options{Databases: slices.Concat(config.Databases, templates())}, objects)
	if err != nil {
		return nil, nil, err
	}
	e := &scriptedEngine{Engine: inner, workTime: o.workTime, catalogTime: o.catalogTime, compileTime: o.compileTime, hang: newHang(o)}
	e.catalog.engine, e.catalog.settledAt = inner, time.Now().Add(settleTime)
	config.Engine = e
	s, err := sandbox.Start(config)
	return s, e, err
}

// NewSession implements sandbox.Engine.
func (e *scriptedEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	if err != nil {
		return nil, err
	}
	return &scriptedSession{Session: s, engine: e, login: o, sessionState: newSessionState(o)}, nil
}

func (e *scriptedEngine) stall(d time.Duration) { e.stalledUntil.Store(time.Now().Add(d).UnixNano()) }

// delay simulates the processing time of one message.
func (e *scriptedEngine) delay(ctx context.Context) {
	stalled := max(0, time.Until(time.Unix(0, e.stalledUntil.Load())))
	rig.Sleep(ctx, stalled+minMessageTime+rand.N(maxMessageTime-minMessageTime))
}
