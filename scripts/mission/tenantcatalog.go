package main

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// templates are the databases whose catalogs stand for those of the tenants, by revision.
func templates() []string {
	return []string{"template_0", "template_1", "template_2", "template_3", "template_4", "template_5"}
}

// settleTime is how long the node distrusts the modification date of a new object.
// A response that was recorded earlier would keep it polling for the whole run.
const settleTime = 1100 * time.Millisecond

var catalogView = regexp.MustCompile(`sys\.(all_)?(objects|sql_modules|database_permissions)\b`)

// tenantCatalog answers catalog queries about tenants' databases, which are empty, with the
// embedded engine's responses about a template. A migration moves a database to the next
// template, in which another procedure has changed.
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

func (c *tenantCatalog) template(database string) string { return templates()[c.revision(database)] }

func (c *tenantCatalog) revision(database string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.migrations[database] % len(templates())
}

// run answers a query of a login whose current database is given.
func (c *tenantCatalog) run(ctx context.Context, login tsql.LoginOptions, database, sql string, sink tsql.Sink) error {
	if strings.Contains(sql, lookupCondition) && !login.ExecuteOnly {
		return sendTexts(sink, false, definitionRows(sql, c.revision(tenantSchema.FindString(sql)))...)
	}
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

// lookupCondition precedes the rest of each name in a query for definitions.
const lookupCondition = ".name = N''order"

// definitionRows answers a query for definitions. There are too many combinations of names to record them.
func definitionRows(sql string, revision int) (rows []string) {
	seen := map[string]bool{}
	for _, rest := range strings.Split(sql, lookupCondition)[1:] {
		suffix, _, _ := strings.Cut(rest, "'")
		if seen[suffix] {
			continue
		}
		seen[suffix] = true
		_, index, several := strings.Cut(rest, "CONCAT(NCHAR(2), ")
		if several {
			index, _, _ = strings.Cut("\x02"+index, ")")
		}
		kind, text := "TR", auditTrigger
		if i, err := strconv.Atoi(strings.TrimPrefix(suffix, "_step_")); err == nil {
			kind, text = "P ", "CREATE "+procedureDefinition(i, revision)
		}
		rows = append(rows, kind+"1dbo"+index+"\x01"+text)
	}
	return append(rows, ".v")
}
