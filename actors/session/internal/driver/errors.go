package driver

// PoolsWithoutReset reports whether the driver is one of Java's, or tedious. They raise an exception for each error, and
// their pools, such as HikariCP and those of Knex and Sequelize, lend a connection again without a reset.
func (q Quirks) PoolsWithoutReset() bool {
	return q.Drain == DrainLate || q.Fatal == FatalTruncated || q.Library == Tedious
}

// NeedsChainedBegin reports whether the driver cannot continue after a failed commit request that has no chained BEGIN.
// Microsoft's driver for ODBC turns autocommit on with such a request. If it fails, the driver stays in manual mode, and
// never commits later writes.
func (q Quirks) NeedsChainedBegin() bool {
	return q.Fatal == FatalWithoutServerError || q.Library == Tedious
}

// AfterUpgrade returns the quirks of a client that another process has passed. The passed state lacks Library,
// because earlier releases would decline it. So only the default application names show tedious.
func (q Quirks) AfterUpgrade(app string) Quirks {
	if app == "node-mssql" || app == tedious {
		q.Library = Tedious
	}
	return q
}
