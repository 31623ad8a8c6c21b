package main

import (
	"context"
	"fmt"
	"strings"
)

const (
	bucketUser           = "sluice"
	guideScratchDatabase = "sluice_scratch"
)

// guideStatements are those of "Prepare the server" in docs/pilot.md. They give a bucket's login all that it may have on RDS,
// which has no sa.
const guideStatements = `USE master;
CREATE LOGIN sluice WITH PASSWORD = '...';
GRANT VIEW ANY DEFINITION TO sluice;
USE app1;
CREATE USER sluice FOR LOGIN sluice;
USE master;
GRANT VIEW SERVER STATE TO sluice;
CREATE DATABASE sluice_scratch;
ALTER DATABASE sluice_scratch SET ALLOW_SNAPSHOT_ISOLATION ON;
USE sluice_scratch;
CREATE USER sluice FOR LOGIN sluice;
ALTER ROLE db_owner ADD MEMBER sluice;
USE master;`

// verifyAsBucket follows the AWS guide: it creates the bucket's login, and verifies inspection with it.
func (r *runner) verifyAsBucket(ctx context.Context) result {
	script := strings.NewReplacer("app1", secondDatabase, "...", r.server.password).Replace(guideStatements)
	setup, cancel := withTimeout(ctx, changeTimeout)
	defer cancel()
	if _, err := r.server.execute(setup, strings.Split(script, "\n")); err != nil {
		return failure(fmt.Errorf("cannot create the login of the AWS guide: %w", err))
	}
	return r.verify(ctx, true, r.server.connectionString(bucketUser, secondDatabase), "--scratch-database", guideScratchDatabase)
}
