package main

import (
	"context"
	"regexp"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// templates are the databases whose catalogs stand for those of the tenants.
func templates() []string { return []string{"template_0", "template_1", "template_2", "template_3"} }

// settleTime is how long the node distrusts the modification date of a new object.
// A response that was recorded earlier would keep it polling for the whole run.
const settleTime = 1100 * time.Millisecond

var catalogView = regexp.MustCompile(`sys\.(all_)?(objects|sql_modules|database_permissions)\b`)

// tenantCatalog answers catalog queries about tenants' databases, which are empty, with the
// embedded engine's responses about a template. A migration moves a database to the next
// template, whose objects have other IDs and dates.
type tenantCatalog struct {
	engine    *tsql.Engine
	settled   time.Time
	responses recordings

	mu         sync.Mutex
	migrations map[string]int // by database
}

func (c *tenantCatalog) migrate(database string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.migrations == nil {
		c.migrations = map[string]int{}
	}
	c.migrations[database]++
}

func (c *tenantCatalog) template(database string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := templates()
	return all[c.migrations[database]%len(all)]
}

// run answers a query of a login whose current database is given.
func (c *tenantCatalog) run(ctx context.Context, login tsql.LoginOptions, database, sql string, sink tsql.Sink) error {
	sql = tenantSchema.ReplaceAllStringFunc(sql, c.template)
	as := tsql.LoginOptions{
		User: login.User, ExecuteOnly: login.ExecuteOnly, ANSIDefaults: true, Database: tenantSchema.ReplaceAllStringFunc(database, c.template),
	}
	return c.responses.replay([3]string{as.User, as.Database, sql}, sink, func(k tsql.Sink) error {
		time.Sleep(time.Until(c.settled))
		s, err := c.engine.NewSession(1, as)
		if err != nil {
			return err
		}
		defer s.Close()
		return s.Run(context.WithoutCancel(ctx), sql, k)
	})
}
