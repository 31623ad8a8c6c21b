package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// Stored code of a working day.
const (
	accountView      = "dbo.account_list"
	reportProcedure  = "dbo.report_%02d"
	reportProcedures = 6
	pageFilter       = " WHERE id BETWEEN @first AND @first + 9"

	createView = "CREATE VIEW " + accountView + " AS " + selectFrom + "dbo.accounts"

	createSearch = `CREATE PROCEDURE dbo.search @id int AS
SET NOCOUNT ON;
DECLARE @query nvarchar(200) = N'` + selectFrom + `dbo.accounts';
IF @id >= 0 SET @query = @query + N' WHERE id = @id';
EXEC sp_executesql @query, N'@id int', @id`

	createFindOrAdd = `CREATE PROCEDURE dbo.find_or_add @id int AS
SET NOCOUNT ON;
IF NOT EXISTS (SELECT 1 FROM dbo.accounts WHERE id = @id) INSERT dbo.accounts VALUES (@id, N'new', 0);
` + selectFrom + "dbo.accounts WHERE id = @id"
)

// reportDefinition returns a version of a reporting procedure, without CREATE or ALTER.
func reportDefinition(i, version int) string {
	const page = selectFrom + accountView + pageFilter
	bodies := []string{
		"CREATE TABLE #page " + accountColumns + ";\nINSERT #page " + page + ";\n" + selectFrom + "#page ORDER BY id;\nDROP TABLE #page",
		"DECLARE @page TABLE " + accountColumns + ";\nINSERT @page " + page + ";\n" + selectFrom + "@page ORDER BY id",
		"SELECT id, name, balance INTO #page FROM " + accountView + pageFilter + ";\nUPDATE #page SET name = RTRIM(name);\n" + selectFrom + "#page ORDER BY id",
	}
	return fmt.Sprintf("PROCEDURE "+reportProcedure+" @first int AS\n-- version %d\nSET NOCOUNT ON;\n%s", i, version, bodies[i%len(bodies)])
}

// A deployer changes stored code directly on the server, so the nodes do not see its statements.
type deployer struct {
	engine      *tsql.Engine
	version     int
	viewChanges atomic.Int64 // odd while the view may be missing
}

func (d *deployer) install(ctx context.Context) error {
	batches := append(d.reports("CREATE"), createView, createSearch, createFindOrAdd)
	return runBatches(ctx, d.engine, database, append(batches, searchProcedures()...))
}

func (d *deployer) reports(verb string) (batches []string) {
	for i := range reportProcedures {
		batches = append(batches, verb+" "+reportDefinition(i, d.version))
	}
	return batches
}

// run deploys at the given times, which are measured from now.
func (d *deployer) run(ctx context.Context, times []time.Duration, viewGap time.Duration) error {
	start := time.Now()
	for _, at := range times {
		if !rig.Sleep(ctx, at-time.Since(start)) {
			break
		}
		if err := d.deploy(ctx, viewGap); err != nil {
			return fmt.Errorf("deployment %d: %w", d.version, err)
		}
	}
	return nil
}

// deploy drops the view, creates it again after a gap, and alters the reporting procedures.
func (d *deployer) deploy(ctx context.Context, gap time.Duration) error {
	d.version++
	d.viewChanges.Add(1)
	defer d.viewChanges.Add(1)
	if err := runBatches(ctx, d.engine, database, []string{"DROP VIEW " + accountView}); err != nil {
		return err
	}
	rig.Sleep(ctx, gap)
	return runBatches(ctx, d.engine, database, append([]string{createView}, d.reports("ALTER")...))
}

// watchView returns a function that reports whether the view may have been missing since this call.
func (d *deployer) watchView() (wasMissing func() bool) {
	before := d.viewChanges.Load()
	return func() bool { return before%2 == 1 || d.viewChanges.Load() != before }
}
