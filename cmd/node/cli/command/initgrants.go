package command

import (
	"fmt"
	"io"
	"slices"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/sqlquote"
)

const scratchDatabase = "sluice_scratch"

// grantStatements are those of docs/pilot.md, for a login and a database. The master user of Amazon RDS can run them.
const grantStatements = `  USE master;
  CREATE LOGIN %[1]s WITH PASSWORD = '...';
  GRANT VIEW ANY DEFINITION TO %[1]s;
  USE %[2]s;
  CREATE USER %[1]s FOR LOGIN %[1]s;
  USE master;
  GRANT VIEW SERVER STATE TO %[1]s;
`

const scratchStatements = `  CREATE DATABASE %[2]s;
  GO
  ALTER DATABASE %[2]s SET ALLOW_SNAPSHOT_ISOLATION ON;
  USE %[2]s;
  CREATE USER %[1]s FOR LOGIN %[1]s;
  ALTER ROLE db_owner ADD MEMBER %[1]s;
  USE master;
`

// printGrants prints the statements that prepare the servers for the buckets' login and for verify.
func printGrants(out io.Writer, login string, buckets []*plannedBucket) {
	database := "your database"
	if i := slices.IndexFunc(buckets, func(b *plannedBucket) bool { return b.connections[0].Database != "" }); i >= 0 {
		database = buckets[i].connections[0].Database
	}
	fmt.Fprint(out, "\nUnless you have done so, create the bucket's login on each server, with the password that you gave:\n\n")
	fmt.Fprintf(out, grantStatements, quoteName(login), quoteName(database))
	fmt.Fprint(out, "\nCreate its user in every database of the programs, and GRANT VIEW DEFINITION to their own user there.\n")
	fmt.Fprintf(out, "For verify, create a scratch database on the server of %s:\n\n", buckets[0].id)
	fmt.Fprintf(out, scratchStatements, quoteName(login), scratchDatabase)
}

// quoteName returns a T-SQL identifier that is safe to print.
func quoteName(name string) string {
	return sqlquote.Name(status.Printable(name))
}
