// Package refusal lists the errors that a client can get from Sluice itself,
// as opposed to those a SQL Server sent. One cause has one number and no
// number has two causes.
package refusal

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Cause is the reason why a client was refused or disconnected. Its value is the error number.
type Cause int32

// The causes. docs/reference/errors.md lists what each means to an operator.
const (
	Internal           Cause = 50000
	PoolExhausted      Cause = 50001 // no slot is free, and queueing is disabled
	NoRoute            Cause = 50002
	BackendUnavailable Cause = 50003
	QueueTimeout       Cause = 50004
	QueueFull          Cause = 50005
	Draining           Cause = 50006 // the node is shutting down
	BackendLost        Cause = 50007 // the server closed or broke the connection
	EncryptionRequired Cause = 50008 // the client cannot or will not encrypt
	LoginNotSupported  Cause = 50009 // a kind of login that cannot be served here
	LoginRejected      Cause = 50010 // the node's own check of mapped credentials failed
	Overloaded         Cause = 50011 // one of the node's internal message queues is full
	SessionExpired     Cause = 50012 // the client has reached session_timeout
	BucketRemoved      Cause = 50013 // the bucket was removed from the configuration
	Killed             Cause = 50014 // an operator ended the session
	Protocol           Cause = 50015 // the client broke the protocol
	SlotLost           Cause = 50016 // the node has lost the connection's slot
	StrayTransaction   Cause = 50017 // a request names a transaction that is not open in its session
	Paused             Cause = 50018 // an operator paused the bucket
	NotAllowed         Cause = 50019 // the console login's roles do not include the command
	BadCommand         Cause = 50020 // the console command or its target is unknown
	LoginRefused       Cause = 50021 // the server now rejects a login that it accepted earlier
	StateLost          Cause = 50022 // the backend was released, so any state that unreadable stored code left is lost

	IdleTransactionTimeout Cause = 50023
	ClientIdleTimeout      Cause = 50024
	QueryTimeout           Cause = 50025
	TransactionTimeout     Cause = 50026
	NotRecovered           Cause = 50027 // session recovery failed
	UnreadResults          Cause = 50028 // a MARS client's unread results leave no memory for another request

	BucketForbidden     Cause = 50029 // the "users" setting denies access to the bucket or database
	TooManyClients      Cause = 50030 // a user or an address has reached its client limit
	TooManyLogins       Cause = 50031 // a user or an address has exceeded its login rate
	TooManyFailedLogins Cause = 50032 // a user has failed to log in too often from one address
	OutOfFiles          Cause = 50033 // the process has no file descriptors left
	WrongCertificate    Cause = 50034 // the client's certificate is not for this login

	ValueLost Cause = 50035 // a request reads @@IDENTITY or a similar value that cannot be restored

	Moved        Cause = 50036 // the client is now mapped to another bucket, and its session cannot move
	ClientPaused Cause = 50037 // an operator paused the client, or its moved tenant is in quarantine

	// WrongHostName means that a request reads HOST_NAME(), APP_NAME() or HOST_ID(), or the same column of its own row,
	// on a shared backend, and the client cannot switch to another backend.
	WrongHostName   Cause = 50038
	NodeUnavailable Cause = 50039 // the node cannot serve clients, but listens because of proxy.keep_port_open; or its tenant directory is slow or unreadable
	CodeUnread      Cause = 50040 // the request timed out waiting for stored code that must be analyzed before it may run

	CredentialRejected Cause = 50041 // a ticket or an access token is not acceptable
	CredentialExpired  Cause = 50042 // a ticket or an access token has expired
	CredentialUnusable Cause = 50043 // the KDC or the Kerberos setup prevents a server login

	IncompleteTransaction Cause = 50044 // a write or commit may depend on an earlier request that was skipped
	IdleBlockerTimeout    Cause = 50045 // the locks of an idle client have stalled the pool

	SessionList Cause = 50046 // a request counts or lists users in a system view, which has only server connections
	SPIDAlias   Cause = 50047 // a request would confuse an alias for @@SPID with the ID of a server session

	WrongServer Cause = 50048 // a request creates a database that is routed to another server
)

// Error numbers that SQL Server itself uses and drivers know.
const (
	CannotOpenDatabase = 4060  // the login's database does not exist
	LoginFailed        = 18456 // wrong user or password
	limitReached       = 10928 // Azure: resource limit
	serviceBusy        = 40501 // Azure: service busy
	unavailable        = 40613 // Azure: database not currently available
	sessionNotRestored = 17897 // session recovery has failed
)

// Style selects which of a cause's two error numbers a client sees first.
type Style int

// StyleSluice sends only Sluice's error number. StyleDrivers first sends a number that drivers retry
// automatically, and then Sluice's.
const (
	StyleSluice Style = iota
	StyleDrivers
)

// Info describes a cause.
type Info struct {
	Name   string // the label in metrics and logs
	Class  byte
	Retry  int32 // the retryable error number that StyleDrivers sends; 0: none
	Text   string
	Closes bool // the error closes the connection; JDBC and SqlClient detect that from severity 20
}

// Describe returns the properties of a cause. An unknown cause is described as Internal.
func (c Cause) Describe() Info {
	switch c {
	case PoolExhausted:
		return Info{"pool_exhausted", 16, limitReached, "all connections are in use and queuing is disabled", false}
	case NoRoute:
		return Info{"no_route", 16, 0, "no bucket matches this login", true}
	case BackendUnavailable:
		return Info{"backend_unavailable", 20, unavailable, "the server cannot be reached", true}
	case QueueTimeout:
		return Info{"queue_timeout", 16, limitReached, "no connection became free in time", false}
	case QueueFull:
		return Info{"queue_full", 16, serviceBusy, "the queue is full", false}
	case Draining:
		return Info{"draining", 20, unavailable, "this node is shutting down", true}
	case BackendLost:
		return Info{"backend_lost", 20, unavailable, "the connection to the server was lost", true}
	case EncryptionRequired:
		return Info{"encryption_required", 16, 0, "encryption is required", true}
	case LoginNotSupported:
		return Info{"login_not_supported", 16, 0, "this authentication method or login option is not supported", true}
	case LoginRejected:
		return Info{"login_rejected", 14, 0, "login failed, because the user name or password is incorrect or the user has no access to the bucket", true}
	case Overloaded:
		return Info{"overloaded", 16, serviceBusy, "the node is overloaded", false}
	case SessionExpired:
		return Info{"session_expired", 20, unavailable, "the connection was closed because it reached session_timeout", true}
	case BucketRemoved:
		return Info{"bucket_removed", 20, unavailable, "the bucket was removed from the configuration", true}
	case Killed:
		return Info{"killed", 20, 0, "the session was killed by an operator", true}
	case Protocol:
		return Info{"protocol", 20, 0, "TDS protocol violation by the client", true}
	case SlotLost:
		return Info{"slot_lost", 20, unavailable, "this node lost contact with Redis and the other nodes, and closed its server connections to stay within max_connections", true}
	case StrayTransaction:
		return Info{"stray_transaction", 16, 0, "the request belongs to a transaction that is not open in this session", false}
	case Paused:
		return Info{"paused", 16, serviceBusy, "the bucket is paused", false}
	case NotAllowed:
		return Info{"not_allowed", 14, 0, "permission denied", false}
	case BadCommand:
		return Info{"bad_command", 15, 0, "console command failed", false}
	case LoginRefused:
		return Info{"login_refused", 14, 0, "the server now rejects this client's credentials", true}
	case StateLost:
		return Info{"state_lost", 20, unavailable, "session state that a stored procedure may have left was discarded, because the client's server connection was needed for other work", true}
	case IdleTransactionTimeout:
		return Info{"idle_transaction_timeout", 20, 0, "the transaction was rolled back because the client was idle for longer than idle_transaction_timeout", true}
	case IdleBlockerTimeout:
		return Info{"idle_blocker_timeout", 20, 0, "the transaction was rolled back because the client was idle and blocked other clients for longer than idle_blocker_timeout", true}
	case ClientIdleTimeout:
		return Info{"client_idle_timeout", 20, unavailable, "the connection was closed because it was idle for longer than client_idle_timeout", true}
	case QueryTimeout:
		return Info{"query_timeout", 20, 0, "the request was cancelled because it ran for longer than query_timeout", true}
	case TransactionTimeout:
		return Info{"transaction_timeout", 20, 0, "the transaction was rolled back because it was open for longer than transaction_timeout", true}
	case NotRecovered:
		return Info{"not_recovered", 16, 0, "session recovery failed", true}
	case BucketForbidden:
		return Info{"bucket_forbidden", 14, 0, "the user is not allowed to access this bucket or database", true}
	case TooManyClients:
		return Info{"too_many_clients", 16, limitReached, "too many client connections", true}
	case TooManyLogins:
		return Info{"too_many_logins", 16, serviceBusy, "login rate limit exceeded", true}
	case TooManyFailedLogins:
		return Info{"too_many_failed_logins", 14, 0, "login throttled after too many failed attempts", true}
	case OutOfFiles:
		return Info{"out_of_files", 16, serviceBusy, "the node has run out of file descriptors", true}
	case WrongCertificate:
		return Info{"wrong_certificate", 14, 0, "the client certificate does not match the login", true}
	case ValueLost:
		return Info{"value_lost", 16, 0, "the request was not run, because it reads a session value that is not available on this server connection", false}
	case Moved:
		return Info{"moved", 20, unavailable, "the request was not run, because its database is routed to another server and this connection cannot follow", true}
	case ClientPaused:
		return Info{"client_paused", 16, serviceBusy, "the request was not run, because this client is on hold", false}
	case WrongHostName:
		return Info{"wrong_host_name", 16, 0, "the request was not run, because HOST_NAME(), APP_NAME(), HOST_ID() or a system view would return the value of a shared connection", false}
	case SPIDAlias:
		return Info{"spid_alias", 16, 0, "the request was not run, because it could confuse two values of @@SPID", false}
	case WrongServer:
		return Info{"wrong_server", 16, 0, "the request was not run, because CREATE DATABASE would create the database on the wrong server", false}
	case NodeUnavailable:
		return Info{"node_unavailable", 20, unavailable, "this node cannot serve clients; connect to another node or retry later", true}
	case CodeUnread:
		return Info{"code_unread", 16, serviceBusy, "the request was not run, because the procedures or triggers of its database could not be read within queue_timeout", false}
	case CredentialRejected:
		return Info{"credential_rejected", 14, 0, "login failed, because the ticket or access token was rejected", true}
	case CredentialUnusable:
		return Info{"credential_unusable", 20, unavailable, "the server login failed", true}
	case CredentialExpired:
		return Info{"credential_expired", 20, unavailable, "the client's ticket or access token has expired", true}
	case IncompleteTransaction:
		return Info{"incomplete_transaction", 16, 0, "the request was not run, because it may depend on a skipped request", false}
	case SessionList:
		return Info{"session_list", 16, 0, "the request was not run, because it counts or lists users in sysprocesses, sys.dm_exec_sessions or sp_who, which show only shared server connections", false}
	case UnreadResults:
		return Info{"unread_results", 16, 0, "the command was not run, because unread results on this MARS connection exceed the buffer limit", false}
	}
	return Info{"internal", 20, 0, "internal error", true}
}

// All returns every cause in the order of its number.
func All() []Cause {
	all := []Cause{Internal}
	for c := Internal + 1; c.Describe() != Internal.Describe(); c++ {
		all = append(all, c)
	}
	return all
}

func (c Cause) String() string { return c.Describe().Name }

// Error is a refusal with the context that its message includes.
type Error struct {
	Cause  Cause
	Bucket string
	Node   string
	Waited time.Duration // time spent in the queue
	Text   string        // replaces the Cause's usual text, if that does not apply
	Detail string
	Remedy string // replaces the Cause's usual advice, if that does not apply
	Err    error  // the underlying error, for logs only; clients see Detail
	Fatal  bool   // the error closes the connection, even if its Cause usually does not
}

// fatalClass is the severity at which drivers consider a connection closed.
const fatalClass = 20

// Closes reports whether the connection ends with the error.
func (e *Error) Closes() bool { return e.Fatal || e.Cause.Describe().Closes }

// At returns e with any missing node and bucket filled in. It does not modify e.
func (e *Error) At(node, bucket string) *Error {
	if e.Node != "" && (e.Bucket != "" || bucket == "") {
		return e
	}
	at := *e
	at.Node, at.Bucket = cmp.Or(e.Node, node), cmp.Or(e.Bucket, bucket)
	return &at
}

// After returns e with Waited set, unless it is set already. It does not modify e.
func (e *Error) After(wait time.Duration) *Error {
	if e.Waited != 0 || wait <= 0 {
		return e
	}
	after := *e
	after.Waited = wait
	return &after
}

func (e *Error) Unwrap() error { return e.Err }

func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString("Sluice: ")
	b.WriteString(cmp.Or(e.Text, e.Cause.Describe().Text))
	if e.Detail != "" {
		b.WriteString(": ")
		b.WriteString(e.Detail)
	}
	var about []string
	if e.Bucket != "" {
		about = append(about, "bucket "+e.Bucket)
	}
	if e.Node != "" {
		about = append(about, "node "+e.Node)
	}
	if e.Waited > 0 {
		about = append(about, fmt.Sprintf("waited %v", e.Waited.Round(time.Millisecond)))
	}
	if len(about) > 0 {
		b.WriteString(" (" + strings.Join(about, ", ") + ")")
	}
	b.WriteString(".")
	if remedy := cmp.Or(e.Remedy, e.Cause.remedy()); remedy != "" {
		b.WriteString(" " + remedy)
	}
	return b.String()
}

// Tokens appends the ERROR tokens that report e to a client. For NoRoute, BucketForbidden,
// LoginRejected, TooManyFailedLogins, WrongCertificate, CredentialRejected and NotRecovered the number
// that SQL Server would have used comes first, because drivers and tools know it.
func (e *Error) Tokens(dst []byte, v tds.Version, style Style) []byte {
	info := e.Cause.Describe()
	if e.Fatal {
		info.Class, info.Retry = max(info.Class, fatalClass), 0
	}
	own := tds.ServerError{Number: int32(e.Cause), State: 1, Class: info.Class, Text: e.Error(), Server: e.Node, Line: 1}
	first := own
	switch {
	case e.Cause == NoRoute, e.Cause == BucketForbidden:
		first.Number, first.Class = CannotOpenDatabase, 11
	case e.Cause == LoginRejected, e.Cause == TooManyFailedLogins, e.Cause == WrongCertificate, e.Cause == CredentialRejected:
		first.Number, first.Class = LoginFailed, 14
	case e.Cause == NotRecovered:
		first.Number = sessionNotRestored
	case style == StyleDrivers && info.Retry != 0:
		first.Number = info.Retry
	default:
		return own.Append(dst, v)
	}
	return own.Append(first.Append(dst, v), v)
}
