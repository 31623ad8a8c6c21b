// Package scripted provides emulated server sessions for load tests, which return prepared responses.
package scripted

import (
	"context"
	"regexp"
	"strings"
	"sync"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// Catalog executes each catalog query once, and replays its response afterwards.
type Catalog struct {
	// Rewrite, if set, gives equivalent queries the same text.
	Rewrite func(sql string) string

	responses sync.Map // func() (rig.Recording, error), by query
}

func (c *Catalog) query(ctx context.Context, s *tsql.Session, sql string, sink tsql.Sink) error {
	if c.Rewrite != nil {
		sql = c.Rewrite(sql)
	}
	record, _ := c.responses.LoadOrStore(sql, sync.OnceValues(func() (r rig.Recording, err error) {
		err = s.Run(context.WithoutCancel(ctx), sql, &r)
		return r, err
	}))
	response, err := record.(func() (rig.Recording, error))()
	if err != nil {
		return err
	}
	return response.Replay(sink)
}

// Session answers a node's own batches without executing them, so that the emulator is not the
// bottleneck of a load test. Clients must leave no state but a transaction and their database.
type Session struct {
	*tsql.Session
	CurrentDatabase string

	loginDatabase string
	catalog       *Catalog
}

// NewSession returns a session that has logged in to database.
func NewSession(s *tsql.Session, database string, catalog *Catalog) *Session {
	return &Session{Session: s, CurrentDatabase: database, loginDatabase: database, catalog: catalog}
}

// Reset also returns to the login's database.
func (s *Session) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction)
	s.CurrentDatabase = s.loginDatabase
}

var usePattern = regexp.MustCompile(`\bUSE \[(\w+)\]`)

// Run answers a catalog query, or imitates a batch's ROLLBACK, USE and BEGIN TRANSACTION.
func (s *Session) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	if strings.Contains(sql, "sys.") {
		return s.catalog.query(ctx, s.Session, sql, sink)
	}
	if strings.Contains(sql, "ROLLBACK") && s.Transaction() != 0 {
		if err := s.Rollback("", sink); err != nil {
			return err
		}
	}
	if use := usePattern.FindStringSubmatch(sql); use != nil {
		sink.EnvChange(tsql.EnvChange{Kind: tsql.EnvDatabase, Old: s.CurrentDatabase, New: use[1]})
		s.CurrentDatabase = use[1]
	}
	if strings.HasSuffix(sql, "BEGIN TRANSACTION") {
		return s.Begin(0, "", sink)
	}
	sink.Done(tsql.Done{})
	return nil
}
