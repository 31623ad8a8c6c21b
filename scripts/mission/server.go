package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// server is the embedded SQL server with an engine that delays and checks requests.
type server struct {
	*sandbox.Server
	engine *engine
}

func startServer(ctx context.Context, o options, l layout) (*server, error) {
	config := serverOptions(o, l)
	inner, err := newDatabases(ctx, tsql.Options{Databases: config.Databases}, map[string][]string{database: setup(o.tenants)})
	if err != nil {
		return nil, err
	}
	e := &engine{Engine: inner, queryTime: o.queryTime, observed: observations{committed: map[int]int{}}}
	if l.halfLoad {
		e.queryTime = time.Duration(float64(o.connections) / 2 / o.rate * float64(time.Second))
	}
	config.Engine = e
	s, err := sandbox.Start(config)
	if err != nil {
		return nil, err
	}
	return &server{s, e}, nil
}

// serverOptions returns the options, apart from the engine, of a server with the layout's logins and databases.
func serverOptions(o options, l layout) sandbox.Options {
	databases := []string{database}
	logins := map[string]sandbox.Login{catalogUser: {Password: password}, appUser: {Password: password, ExecuteOnly: l.executeOnly}}
	for id := range o.tenants {
		a := l.account(id)
		logins[a.user] = logins[appUser]
		if id < l.databases {
			databases = append(databases, a.database)
		}
	}
	return sandbox.Options{LoginDelay: o.loginTime, Encryption: sandbox.EncryptionOff, Databases: databases, Logins: logins}
}

// newDatabases returns an engine with the given databases. fill maps a database's name to the
// batches that create its contents.
func newDatabases(ctx context.Context, o tsql.Options, fill map[string][]string) (*tsql.Engine, error) {
	o.ServerName = "mission"
	e, err := tsql.New(o)
	if err != nil {
		return nil, err
	}
	for name, batches := range fill {
		if err := runBatches(ctx, e, name, batches); err != nil {
			return nil, errors.Join(fmt.Errorf("creating the database %s: %w", name, err), e.Close())
		}
	}
	return e, nil
}

func runBatches(ctx context.Context, e *tsql.Engine, database string, batches []string) error {
	s, err := e.NewSession(1, tsql.LoginOptions{User: catalogUser, Database: database, ANSIDefaults: true})
	if err != nil {
		return err
	}
	defer s.Close()
	var sink errorSink
	for _, batch := range append(append([]string{"BEGIN TRANSACTION"}, batches...), "COMMIT") {
		if err := errors.Join(s.Run(ctx, batch, &sink), sink.err); err != nil {
			return err
		}
	}
	return nil
}

// observations are the server's request counts.
type observations struct {
	requests    int         // tenants' requests, excluding begin and commit
	nodeQueries int         // queries that no tenant sent
	notReset    int         // requests on a connection that another tenant used last
	autocommits int         // updates outside a transaction
	committed   map[int]int // committed updates, by tenant
}

type engine struct {
	*tsql.Engine
	queryTime time.Duration
	catalogs  sync.Map // *catalogCache, by login

	mu       sync.Mutex
	observed observations
}

func (e *engine) observe(change func(*observations)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change(&e.observed)
}

func (e *engine) observations() observations {
	e.mu.Lock()
	defer e.mu.Unlock()
	seen := e.observed
	seen.committed = maps.Clone(seen.committed)
	return seen
}

// NewSession implements sandbox.Engine.
func (e *engine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	if err != nil {
		return nil, err
	}
	catalog, _ := e.catalogs.LoadOrStore(o.User, new(catalogCache))
	return &session{Session: s, engine: e, catalog: catalog.(*catalogCache), tenant: noTenant}, nil
}

const noTenant = -1

// session is one server connection. Queries and commits take at least the query time.
type session struct {
	*tsql.Session
	engine  *engine
	catalog *catalogCache
	tenant  int   // sender of the last request since the login or a reset
	updates []int // tenants of the open transaction's updates
}

func (s *session) delay(ctx context.Context, begun time.Time) {
	rig.Sleep(ctx, s.engine.queryTime-time.Since(begun))
}

func (s *session) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction)
	if !keepTransaction {
		s.tenant, s.updates = noTenant, nil
	}
}

// Run executes a batch. Tenants send none, so every batch comes from the node.
func (s *session) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	defer s.delay(ctx, time.Now())
	s.engine.observe(func(o *observations) { o.nodeQueries++ })
	return s.catalog.run(ctx, s.Session, sql, sink)
}

func (s *session) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	defer s.delay(ctx, time.Now())
	tenant, text := parseTenantRPC(params)
	if tenant == noTenant {
		s.engine.observe(func(o *observations) { o.nodeQueries++ })
		return s.Session.Execute(ctx, proc, params, sink)
	}
	update := strings.HasPrefix(text, "UPDATE ")
	s.engine.observe(func(o *observations) {
		o.requests++
		if s.tenant != noTenant && s.tenant != tenant {
			o.notReset++
		}
		if update && s.Transaction() == 0 {
			o.autocommits++
		}
	})
	s.tenant = tenant
	if !update {
		if text != "" {
			// The embedded engine's catalog views have no indexes, and with thousands of
			// schemas one query takes seconds. A tenant's schema is therefore an alias of dbo.
			params[0].Value = strings.ReplaceAll(text, tenantName(tenant)+".", "dbo.")
		}
		return s.Session.Execute(ctx, proc, params, sink)
	}
	// The embedded engine allows one writing transaction at a time, whereas SQL Server
	// locks rows. Updates are therefore counted at their commit instead of executed.
	s.updates = append(s.updates, tenant)
	const curCmdUpdate = 0xC5
	sink.Done(tsql.Done{CurCmd: curCmdUpdate, Count: 1, HasCount: true})
	sink.ReturnStatus(0)
	return nil
}

func (s *session) Commit(name string, sink tsql.Sink) error {
	defer s.delay(context.Background(), time.Now())
	s.engine.observe(func(o *observations) {
		for _, tenant := range s.updates {
			o.committed[tenant]++
		}
	})
	s.updates = nil
	return s.Session.Commit(name, sink)
}

func (s *session) Rollback(name string, sink tsql.Sink) error {
	s.updates = nil
	return s.Session.Rollback(name, sink)
}

// parseTenantRPC returns the tenant of an RPC and, for sp_executesql, its statement.
func parseTenantRPC(params []tsql.Param) (tenant int, text string) {
	if len(params) == 0 {
		return noTenant, ""
	}
	text, _ = params[0].Value.(string)
	last := params[len(params)-1]
	if id, ok := last.Value.(int64); ok && last.Name == tenantParam {
		return int(id), text
	}
	return noTenant, text
}

// errorSink discards everything but the first error.
type errorSink struct{ err error }

func (*errorSink) Columns([]tsql.Column) error { return nil }
func (*errorSink) Row([]tsql.Value) error      { return nil }
func (*errorSink) Done(tsql.Done)              {}
func (*errorSink) EnvChange(tsql.EnvChange)    {}
func (*errorSink) ReturnStatus(int32)          {}
func (*errorSink) ReturnValue(int, tsql.Param) {}

func (k *errorSink) Message(m tsql.Message) {
	if m.Class > 10 && k.err == nil {
		k.err = fmt.Errorf("error %d: %s", m.Number, m.Text)
	}
}
