package main

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

var (
	tenantSchema      = regexp.MustCompile(`tenant_\d{6}`)
	numberedProcedure = regexp.MustCompile(`order_step_\d{3}`)
)

// catalogCache caches the responses to the node's queries for object definitions. Without it, the
// embedded engine would spend several milliseconds of CPU time per query, competing with the node.
// The catalog never changes, so entries never expire.
//
// Queries that differ only in the tenant's or the procedure's name share one entry. That works
// because the catalog has no tenant schemas, and all procedures have the same body.
type catalogCache struct {
	responses recordings // keyed by the query, normalized to tenant 0 and procedure 0
}

func (c *catalogCache) run(ctx context.Context, s *tsql.Session, sql string, sink tsql.Sink) error {
	named := slices.Compact(numberedProcedure.FindAllString(sql, -1))
	if len(named) > 1 || !strings.Contains(sql, "sql_modules") {
		return s.Run(ctx, sql, sink)
	}
	sql = numberedProcedure.ReplaceAllString(tenantSchema.ReplaceAllString(sql, tenantName(0)), procedureName(0))
	if len(named) == 1 {
		sink = renamingSink{sink, named[0]}
	}
	return c.responses.replay(sql, sink, func(k tsql.Sink) error { return s.Run(context.WithoutCancel(ctx), sql, k) })
}

// recordings caches responses, so that each is computed only once.
type recordings struct {
	byKey sync.Map // values have the type func() (rig.Recording, error)
}

func (r *recordings) replay(key any, sink tsql.Sink, compute func(tsql.Sink) error) error {
	record, _ := r.byKey.LoadOrStore(key, sync.OnceValues(func() (response rig.Recording, err error) {
		err = compute(&response)
		return response, err
	}))
	response, err := record.(func() (rig.Recording, error))()
	if err != nil {
		return err
	}
	return response.Replay(sink)
}

// renamingSink adapts a cached response, which always describes procedure 0, to another procedure.
// It substitutes that procedure's name in every text value.
type renamingSink struct {
	tsql.Sink
	name string
}

func (k renamingSink) Row(row []tsql.Value) error {
	row = slices.Clone(row)
	for i, v := range row {
		if text, ok := v.(string); ok {
			row[i] = strings.ReplaceAll(text, procedureName(0), k.name)
		}
	}
	return k.Sink.Row(row)
}
