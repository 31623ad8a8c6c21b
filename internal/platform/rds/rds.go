// Package rds recognizes Amazon RDS for SQL Server, and provides the advice that is specific to it.
package rds

import (
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// Query returns the text 1 on RDS, which has a database for its own procedures. It recognizes an
// instance behind a DNS alias or a tunnel, unless the login lacks VIEW ANY DATABASE.
const Query = "SELECT CAST(CASE WHEN DB_ID(N'rdsadmin') IS NULL THEN 0 ELSE 1 END AS nvarchar(1))"

// FailoverTime is the upper end of the typical duration of a Multi-AZ failover, as AWS documents it.
const FailoverTime = 2 * time.Minute

// IsEndpoint reports whether host has the form of an RDS endpoint. It does not resolve the name.
func IsEndpoint(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if name, inChina := strings.CutSuffix(host, ".amazonaws.com.cn"); inChina {
		return strings.Contains(name+".", ".rds.") // in China, the region can follow "rds"
	}
	return strings.HasSuffix(host, ".rds.amazonaws.com")
}

// Grants returns instructions with which RDS's master user can let a login read definitions. They do not use CONNECT
// ANY DATABASE, because the master user lacks that permission and cannot grant it.
func Grants(login string) string {
	return fmt.Sprintf("run GRANT VIEW ANY DEFINITION TO %[1]s in master, and CREATE USER %[1]s FOR LOGIN %[1]s in each database where it has no user",
		sqlquote.Name(login))
}
