package main

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
)

func TestServerCompilesEachCatalogTextOnce(t *testing.T) {
	t.Parallel()
	e, run := scriptedBatches(t)
	for _, c := range []struct {
		batch           func(storedcode.Query) string
		database, plans int
		value           string
	}{
		{storedcode.Batch, 0, 1, "a"},
		{storedcode.Batch, 0, 1, "it's"},
		{storedcode.Batch, 1, 2, "a"},
		{storedcode.BatchInTransaction, 0, 3, "a"},
		{storedcode.BatchInTransaction, 0, 3, "it's"},
	} {
		q := storedcode.Query{Text: "SELECT TOP 1 CONCAT(@p1, @p10) FROM [" + tenantName(c.database) + "].sys.objects", Params: make([]string, 11)}
		q.Params[1], q.Params[10] = c.value, "!"
		if rows := fmt.Sprint(run(c.batch(q))); rows != "["+c.value+"!]" || e.plans.len() != c.plans {
			t.Errorf("%s: %s and %d plans, want %d", c.batch(q), rows, e.plans.len(), c.plans)
		}
	}
}
