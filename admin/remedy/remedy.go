// Package remedy has the advice that the readiness report and SHOW POOLING give for a client that
// keeps a connection, or that needs attention in transaction pooling.
//
// TestRemedies in package node applies every remedy on a running node, and fails for a remedy
// without a test case.
package remedy

import (
	"iter"
	"slices"
	"strings"

	"sluice.internal/sluice.git/observation/readiness"
)

// Reasons for which a client keeps a connection, other than pins and logins that cannot be pooled.
const (
	SessionPooling    = "session_pooling"
	Observed          = "observed"      // session pooling in observe mode
	EarlierLogin      = "earlier_login" // the client has session pooling, although its bucket has transaction pooling
	IdleInTransaction = readiness.ReasonIdleTransaction
	IdentityHold      = "identity_hold"
)

// TransactionPin is the pin of an open transaction that the server has not reported, as for every client with TDS 7.1.
// It ends with the transaction.
const TransactionPin = "transaction"

// Inspect is the advice for idle transactions that may have written or taken locks. Only the server
// can tell whether they have.
const Inspect = "To release those that have neither written nor locked, set pool.inspect_transactions: true once sluice verify passes."

// These replace the remedies that an unchangeable program cannot follow.
const (
	AllowFor      = "Allow for these connections" + inTheLimit
	AllowForEdits = "Allow for open edits" + inTheLimit // for IdleInTransaction

	inTheLimit = " in max_connections; sluice report recommends a limit."
)

// SuitsUnchangeable reports whether a text contains AllowFor or AllowForEdits.
func SuitsUnchangeable(text string) bool { return strings.Contains(text, inTheLimit) }

// None is the text for a reason without a remedy.
const None = "Sluice has no remedy to suggest. See docs/reference/pins.md."

const (
	useSQLLogin       = "Use a SQL Server login."
	constantKeys      = "Use constant key names."
	smallContext      = "Keep the session context under 1 KiB."
	setBucketUser     = "Set the bucket's username and password to a login with VIEW DEFINITION."
	silenceCode       = "Add unseen_code to pins.silence, if no unreadable code or dynamic SQL leaves session state."
	silenceSPID       = "Add spid to pins.silence, if the value is only logged."
	setKeytab         = "Set kerberos.keytab_file, and let the clients use Kerberos."
	poolEntraID       = "Set auth.pool_entra_id: true."
	setIdleTimeout    = "Set idle_transaction_timeout, if the applications can reconnect."
	lowerIdentityHold = "Lower pool.identity_hold."
)

// programChanges lists, for each reason, the alternatives that change the application's code. Each begins with a verb.
var programChanges = map[string][]string{
	"temp_table":               {"Drop the temporary table after use.", "Create it inside the stored procedure that uses it."},
	"global_temp":              {"Drop the global temporary table after use.", "Use a permanent table."},
	"cursor":                   {"Declare the cursor LOCAL.", "Deallocate it after use.", "Run the query without a driver cursor, as a forward-only, read-only result set."},
	"app_lock":                 {"Call sp_releaseapplock after use.", "Use @LockOwner = 'Transaction'."},
	"execute_as":               {"Run REVERT when the work is done.", "Use a procedure WITH EXECUTE AS."},
	"app_role":                 {"Call sp_unsetapprole when the work is done."},
	"dtc":                      {"Use a local transaction."},
	"xml_document":             {"Call sp_xml_removedocument after use."},
	"trace_flag":               {"Run DBCC TRACEOFF after use.", "Use OPTION (QUERYTRACEON)."},
	"identity_insert":          {"Run SET IDENTITY_INSERT ... OFF after the insert."},
	"session_context":          {constantKeys, smallContext},
	"session_context_readonly": {constantKeys, smallContext},
	"set_option":               {"Set the option back after use.", "Set it to a constant."},
	"open_key":                 {"Close the key after use."},
	"prepared_statement":       {"Prepare statements through the driver, not with sp_prepare inside a batch."},
	"too_long":                 {"Send long SQL text as a batch, not as a string in EXEC."},
	"single_user":              {"Run ALTER DATABASE ... SET MULTI_USER when the work is done."},
	"rand_seed":                {"Call RAND() without a seed.", "Seed it with CHECKSUM(NEWID())."},
	"spid":                     {"Use SESSION_CONTEXT instead of storing @@SPID."},

	readiness.ReasonEarlierValue: {"Read @@ERROR and @@ROWCOUNT in the batch that sets them, to avoid error 50035."},
	IdleInTransaction:            {"Commit sooner."},
}

// otherRemedies lists the remaining alternatives, which follow those of programChanges.
var otherRemedies = map[string][]string{
	"unseen_code": {
		setBucketUser,
		"List an encrypted or CLR module in pool.stateless_procedures, if it leaves no session state.",
		silenceCode,
	},
	"session_list": {"Give the application a route with pooling: session, if it counts or lists its users.", "Set pins.silence: [session_list], if it only monitors the server's connections."},
	"spid":         {silenceSPID},

	"integrated_security":      {setKeytab, useSQLLogin},
	"federated_authentication": {poolEntraID, useSQLLogin},
	"password_change":          {"Reconnect after the password has been changed."},
	"user_instance":            {"Remove User Instance from the connection string."},
	"attached_database_file":   {"Attach the database on the server, and remove AttachDBFilename from the connection string."},
	"replication_login":        {"Remove Replication from the connection string, unless the client is a replication agent."},
	"secure_enclaves":          {"Set pool.enclaves: false, if no client uses secure enclaves."},

	readiness.ReasonUnread:       {setBucketUser},
	readiness.ReasonHostName:     {"Only if clients get error 50038, set pool.match_host_name: true. Different hosts then share no connections, which can cost a server login per call."},
	readiness.ReasonSPIDReturned: {"Only if clients get error 50047, set pins.raise: [spid].", "Give the application a route with pooling: session, if it needs the server's own @@SPID."},

	SessionPooling:    {"Set pooling: observe, reconnect the clients, and follow the steps of sluice report."},
	Observed:          {"Follow the steps of sluice report to enable transaction pooling."},
	EarlierLogin:      {"Reconnect the client, unless its route has another pooling mode."},
	IdleInTransaction: {setIdleTimeout},
	IdentityHold:      {lowerIdentityHold},
}

// For returns all remedies for a reason as one text.
func For(reason string) string { return Applied{}.For(reason) }

// For returns the remedies for a reason as one text, without those that a has applied.
func (a Applied) For(reason string) string {
	if reason == TransactionPin {
		reason = IdleInTransaction
	}
	var alternatives []string
	if !a.Unchangeable {
		alternatives = slices.Clone(programChanges[reason])
	}
	for _, text := range otherRemedies[reason] {
		if text = a.remaining(text); text != "" {
			alternatives = append(alternatives, text)
		}
	}
	switch {
	case len(alternatives) > 0:
	case reason == IdleInTransaction:
		return AllowForEdits
	case len(programChanges[reason]) > 0 && reason != readiness.ReasonEarlierValue: // that one holds no connection
		return AllowFor
	default:
		return None
	}
	text := alternatives[0]
	for _, next := range alternatives[1:] {
		text += " Or " + strings.ToLower(next[:1]) + next[1:]
	}
	return text
}

// All yields each remedy with its reason.
func All() iter.Seq2[string, string] {
	return func(yield func(reason, remedy string) bool) {
		for _, table := range []map[string][]string{programChanges, otherRemedies} {
			for reason, alternatives := range table {
				for _, text := range alternatives {
					if !yield(reason, text) {
						return
					}
				}
			}
		}
	}
}
