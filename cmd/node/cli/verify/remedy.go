package verify

import "sluice.internal/sluice.git/internal/platform/rds"

// remedy is the recommended action for a failed check. It also determines the check's effect on the verdict.
type remedy struct {
	text string
	// How safe each pooling mode is on a server that fails the check, once the operator has applied
	// the recommended setting.
	session, transaction Safety
	key, value           string // a setting to recommend; may be empty
}

var (
	noPooling             = remedy{"Do not use Sluice with this server.", Unsafe, Unsafe, "", ""}
	sessionPooling        = remedy{"Set buckets[].pooling to session for this server.", Safe, Unsafe, "buckets[].pooling", "session"}
	wrongInSessionPooling = remedy{"No setting compensates for this. Connect applications that use this feature directly.", Unsafe, Safe, "", ""}
	noSharing             = remedy{
		"No setting compensates for this. Give applications that use this feature their own login, or connect them directly.",
		Limited, Limited, "", "",
	}
	featureInSessionPooling = remedy{"Give applications that use this feature a route with pooling: session.", Safe, Limited, "", ""}
	cleanedUp               = remedy{"With pool.reset_check on, Sluice detects this and adds a statement that clears it.", Safe, Safe, "", ""}
	databaseRestored        = remedy{
		"Sluice restores the database with USE on servers whose reset also keeps CONTEXT_INFO. The USE scenarios show the result.",
		Limited, Limited, "", "",
	}
	notReused          = remedy{"With pool.reset_check on, Sluice detects this and closes connections instead of sharing them.", Safe, Safe, "", ""}
	keepResetCheck     = remedy{"Leave pool.reset_check on.", Safe, Safe, "", ""}
	notShared          = remedy{"See the check reset-check-off, which tests sharing without the reset check.", Limited, Limited, "", ""}
	directTDS71        = remedy{"Connect TDS 7.1 drivers, such as jTDS, directly.", Limited, Limited, "", ""}
	shorterLifetime    = remedy{"Lower pool.max_lifetime.", Safe, Safe, "", ""}
	askTransactions    = remedy{"Set pool.ask_transactions to always.", Safe, Safe, "pool.ask_transactions", "always"}
	separateDatabases  = remedy{"Leave pool.share_databases off.", Safe, Safe, "pool.share_databases", "false"}
	silenceServerState = remedy{"Add server_state to buckets[].pins.silence.", Safe, Safe, "buckets[].pins.silence", "[server_state]"}
	pinTransactions    = remedy{"Add transaction to buckets[].pins.raise.", Safe, Safe, "buckets[].pins.raise", "[transaction]"}
	pinTables          = remedy{"Add temp_table to buckets[].pins.raise, and allow a connection for each client that keeps a #table.", Safe, Safe, "buckets[].pins.raise", "[temp_table]"}
	noFailoverHosts    = remedy{"Connect to a listener instead of setting buckets[].failover_hosts.", Safe, Safe, "buckets[].failover_hosts", "[]"}
	pauseForFailovers  = remedy{"Pause the bucket during a planned failover or restart.", Safe, Safe, "", ""}
	pauseForMoves      = remedy{"Pause a database before you move it.", Safe, Safe, "", ""}
	setUpKerberos      = remedy{"Correct the setup as the finding says. SQL logins are not affected.", Safe, Safe, "", ""}
	noInspection       = remedy{"Leave pool.inspect_transactions off.", Safe, Safe, "pool.inspect_transactions", "false"}
	// noInspectionForTDS71 differs from noInspection in that a server without TDS 7.1 still gets a verdict.
	noInspectionForTDS71 = remedy{"Leave pool.inspect_transactions off if any program uses TDS 7.1.", Safe, Safe, "pool.inspect_transactions", "false"}
	limitedInspection    = remedy{"You can set pool.inspect_transactions. Allow a connection for each such transaction that stays open.", Safe, Safe, "", ""}
	noBlockerTimeout     = remedy{"Leave proxy.idle_blocker_timeout off, and confirm blockers on the server.", Safe, Safe, "proxy.idle_blocker_timeout", "0"}
	listProcedures       = remedy{
		"List the modules that leave no session state in pool.stateless_procedures.",
		Safe, Limited, "", "",
	}
	grantDefinitions = remedy{
		"Give the bucket a username, and GRANT CONNECT ANY DATABASE, VIEW ANY DEFINITION to that login. " +
			"On Amazon RDS, on Azure SQL Database and before SQL Server 2014, GRANT VIEW DEFINITION in each database.",
		Safe, Safe, "buckets[].username", "a login with VIEW DEFINITION",
	}
	grantDefinitionsOnRDS = remedy{
		"Create the login sluice, and make it the bucket's username. On Amazon RDS, " + rds.Grants("sluice") + ".",
		Safe, Safe, "buckets[].username", "a login with VIEW DEFINITION",
	}
)
