package main

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// The embedded engine's catalog views have no indexes, so it cannot hold thousands of schemas. It
// holds one, templateSchema, of which every tenant's schema is an alias.
const templateSchema = "tenant_schema"

var (
	scratchOwner = regexp.MustCompile(`scratch_(\d{6})`)
	indexRow     = regexp.MustCompile(`^I(\d+)\x01`)
	rowLimit     = regexp.MustCompile(`\bTOP (\d+)( CONCAT|$)`) // not that of a test for existence in the same query
)

// inSchema moves the objects in one of the workload's statements from dbo to another schema.
func inSchema(schema, text string) string { return strings.ReplaceAll(text, "dbo.", schema+".") }

func toTemplate(text string) string {
	return tenantSchema.ReplaceAllLiteralString(text, templateSchema)
}

// tenantSchemas is the catalog of a database with a schema per tenant.
type tenantSchemas struct {
	names   []string
	lookups recordings // replayed catalog responses; they save the engine's CPU time, which would compete with the nodes

	objectScans, textScans atomic.Int64 // queries; one that scans both counts as a text scan
}

func newTenantSchemas(tenants int) *tenantSchemas {
	c := new(tenantSchemas)
	for id := range tenants {
		c.names = append(c.names, tenantName(id))
	}
	return c
}

// schemaSession replaces tenants' schemas with templateSchema in requests. It gives catalog queries the duration
// and the rows that all schemas would cause.
type schemaSession struct {
	*legacySession
	catalog *tenantSchemas
}

func (s schemaSession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	params = slices.Clone(params)
	for i, p := range params {
		if text, ok := p.Value.(string); ok {
			params[i].Value = toTemplate(text)
		}
	}
	return s.legacySession.Execute(ctx, toTemplate(proc), params, sink)
}

func (s schemaSession) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	resolved := toTemplate(sql)
	work := catalogWorkOf(sql)
	if work == (catalogWork{}) {
		return s.legacySession.Run(ctx, resolved, sink)
	}
	switch {
	case work.textScans > 0:
		s.catalog.textScans.Add(1)
	case work.objectScans > 0:
		s.catalog.objectScans.Add(1)
	}
	if !rig.Sleep(ctx, work.duration(len(s.catalog.names))) {
		return ctx.Err()
	}
	sink = s.catalog.expand(sql, sink)
	if work.objectScans+work.textScans > 0 || !hasConstantResult(sql) {
		return s.legacySession.Run(ctx, resolved, sink)
	}
	return s.catalog.lookups.replay(resolved, sink, func(k tsql.Sink) error { return s.Session.Run(context.WithoutCancel(ctx), resolved, k) })
}

// hasConstantResult reports whether a lookup reads only definitions that the workload never changes. A replayed
// response has an old server time, which only makes the definitions seem newer than they are.
func hasConstantResult(sql string) bool {
	has := func(word string) bool { return strings.Contains(sql, word) }
	return has("sql_modules") && has("tenant_") && !has("scratch_") && !has("ROLLBACK")
}

// expand returns a sink that repeats each row about the template for the schemas that a query names,
// or for all if it names none.
func (c *tenantSchemas) expand(sql string, sink tsql.Sink) tsql.Sink {
	k := &expandingSink{Sink: sink, schemas: c.names, left: math.MaxInt}
	if named := tenantSchema.FindAllString(sql, -1); named != nil {
		slices.Sort(named)
		k.schemas = slices.Compact(named)
	}
	if top := rowLimit.FindStringSubmatch(sql); top != nil {
		k.left, _ = strconv.Atoi(top[1])
	}
	return k
}

type expandingSink struct {
	tsql.Sink
	schemas []string
	left    int // rows that the query's TOP still allows
}

// Row relies on the nodes' catalog queries having one column.
func (k *expandingSink) Row(row []tsql.Value) error {
	text, _ := row[0].(string)
	if total, ok := scaleTotals(text, len(k.schemas)); ok {
		return k.Sink.Row([]tsql.Value{total})
	}
	if !strings.Contains(text, templateSchema) && !indexRow.MatchString(text) {
		return k.Sink.Row(row)
	}
	schemas := k.schemas
	if owner := scratchOwner.FindStringSubmatch(text); owner != nil {
		schemas = []string{"tenant_" + owner[1]}
	}
	for i, schema := range schemas[:min(len(schemas), k.left)] {
		k.left--
		if err := k.Sink.Row([]tsql.Value{strings.ReplaceAll(withOwnID(text, i), templateSchema, schema)}); err != nil {
			return err
		}
	}
	return nil
}

// scaleTotals multiplies by tenants the counts in a summary row of a node's catalog queries: the digest of a
// database, or of a group of its objects.
func scaleTotals(row string, tenants int) (scaled string, ok bool) {
	const digestFormat, groupFormat = "z%d %s", "B%d\x01%d\x01%d"
	var group, count, sum int
	var hash string
	if _, err := fmt.Sscanf(row, digestFormat, &count, &hash); err == nil {
		return fmt.Sprintf(digestFormat, 1+(count-1)*tenants, hash), true // one row is the collation
	}
	if _, err := fmt.Sscanf(row, groupFormat, &group, &count, &sum); err == nil {
		return fmt.Sprintf(groupFormat, group, count*tenants, sum*tenants), true
	}
	return "", false
}

// withOwnID gives the nth copy of an object's row a distinct object ID that belongs to the same digest group.
func withOwnID(row string, n int) string {
	m := indexRow.FindStringSubmatch(row)
	if m == nil {
		return row
	}
	id, _ := strconv.Atoi(m[1])
	return strings.Replace(row, m[1], strconv.Itoa(id+n<<12), 1)
}
