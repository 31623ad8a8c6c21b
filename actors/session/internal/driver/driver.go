// Package driver recognizes client drivers by their login, and describes the differences
// between them that the node must take into account.
package driver

import (
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Quirks describes how a driver differs from others. The zero value fits most drivers.
type Quirks struct {
	// BeginsByText means that the driver sends no transaction manager requests: with autocommit
	// off, it begins each transaction with SQL text. From other drivers, such text is the
	// application's own.
	BeginsByText bool
	Library      Library
	Fatal        FatalStyle
	Drain        DrainStyle
}

// Library identifies the drivers that need more than a style of ending.
type Library byte

// The libraries. The zero value is any other.
const (
	// Tedious may be below node-mssql, whose process ends with an uncaught exception if the response to its commit
	// request reports a rollback.
	Tedious Library = iota + 1
	// MaybeTinyTDS may be the driver of Rails, which identifies itself only as DB-Library.
	MaybeTinyTDS
)

// FatalStyle selects how the node ends its last response before it disconnects a client. The right
// ending makes the driver drop the connection from its pool at once. Otherwise the application's
// next call would fail too.
type FatalStyle byte

const (
	// FatalPlain fits most drivers: go-mssqldb checks the server error bit, SqlClient and JDBC also
	// the severity, and tedious notices the closed socket by itself.
	FatalPlain FatalStyle = iota
	// FatalWithMore is for drivers that notice a closed socket only when they read. Announcing
	// another result makes them read.
	FatalWithMore
	// FatalTruncated is for jTDS. Java's pools recognize its connection as closed only if the
	// input ends in the middle of a response.
	FatalTruncated
	// FatalWithoutServerError is for Microsoft's ODBC driver. For the server error bit, it puts "Unspecified error"
	// before the node's error, and many programs read only one diagnostic record.
	FatalWithoutServerError
)

// DrainStyle is when and how an idle client is disconnected, so that its driver or pool
// switches to another connection and no call fails.
type DrainStyle byte

const (
	// DrainSoon fits most drivers. SqlClient and ODBC check the connection before a request, except
	// within a few milliseconds of the last response; tedious notices the close by itself.
	DrainSoon DrainStyle = iota
	// DrainLate is for JDBC, which checks only after 15 s of silence. Java's pools validate a
	// connection at checkout, but HikariCP not within half a second of its last use.
	DrainLate
	// DrainByReset is for go-mssqldb, which retries a request on another connection only if
	// it could not be written. A TCP reset makes the write fail.
	DrainByReset
)

// How long a client must be idle before a drain disconnects it. LongPause exceeds HikariCP's half-second
// validation threshold by a margin, because HikariCP measures idle time from a different moment.
const (
	ShortPause = 25 * time.Millisecond
	LongPause  = 2 * time.Second
)

// RecoversAfter is how long a client with session recovery must have been idle for its driver to
// notice a disconnect before the next request, without the help of a pool.
func (s DrainStyle) RecoversAfter() time.Duration {
	if s == DrainLate {
		return 16 * time.Second
	}
	return 0
}

// Pause is how long a client must be idle before a drain disconnects it.
func (s DrainStyle) Pause() time.Duration {
	if s == DrainLate {
		return LongPause
	}
	return ShortPause
}

const (
	dbLibrary = "DB-Library" // used by pymssql, among others
	tedious   = "Tedious"
	freeTDS   = 0xf8f28306 // the ClientProgVer of every FreeTDS version
)

// For returns the quirks of the driver that sent a login.
func For(l *tds.Login7) Quirks {
	q := Quirks{BeginsByText: l.CltIntName == dbLibrary || !l.Version.AtLeast(tds.V72)}
	switch {
	case l.CltIntName == tedious:
		q.Library = Tedious
	case l.CltIntName == dbLibrary && !strings.HasPrefix(l.AppName, "pymssql"):
		q.Library = MaybeTinyTDS
	}
	switch {
	case l.CltIntName == "jTDS":
		q.Fatal = FatalTruncated
	case l.ClientProgVer == freeTDS || l.CltIntName == dbLibrary || l.CltIntName == "Python TDS Library":
		q.Fatal = FatalWithMore
	case l.CltIntName == "ODBC":
		q.Fatal = FatalWithoutServerError
	}
	switch {
	case l.CltIntName == "go-mssqldb":
		q.Drain = DrainByReset
	case strings.HasPrefix(l.CltIntName, "Microsoft JDBC Driver"):
		q.Drain = DrainLate
	}
	return q
}

// PendingReset describes how the node can tell that a recovered session needs a reset. When a
// driver's pool reuses a connection, the reset is pending until the next request. If the driver
// recovers the session in between, it forgets the reset. Only its recovery login can then reveal
// that one was pending.
type PendingReset byte

const (
	// NeverPending is for drivers that are not known to send resets.
	NeverPending PendingReset = iota
	// PendingInLoginDatabase is for SqlClient and JDBC, whose recovery login names the original
	// database if a reset is pending. A login that names another database has no reset pending.
	PendingInLoginDatabase
	// PendingUnseen is for drivers whose login does not show whether a reset is pending.
	PendingUnseen
)

// PendingResetOf returns the PendingReset of the driver that sent a login.
func PendingResetOf(l *tds.Login7) PendingReset {
	switch name := strings.ToUpper(l.CltIntName); {
	case strings.Contains(name, "SQLCLIENT"), strings.Contains(name, "JDBC"):
		return PendingInLoginDatabase
	case strings.Contains(name, "ODBC"), strings.Contains(name, "OLEDB"):
		return PendingUnseen
	}
	return NeverPending
}

// IsValidationQuery reports whether a packet is the whole query by which Java's pools validate
// a connection at checkout.
func IsValidationQuery(h tds.Header, packet []byte, v tds.Version) bool {
	const longest = 80 // maximum size of the query in bytes, including all headers
	if h.Type != tds.PacketSQLBatch || !h.EOM() || len(packet) > longest {
		return false
	}
	b, err := tds.DecodeSQLBatch(packet[tds.HeaderSize:], v)
	return err == nil && b.Text == "SELECT 1"
}
