package nodetest

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net"
	"net/url"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// DSN returns a connection string for go-mssqldb. Options are pairs of names and values; "user" and
// "password" replace those of the usual login.
func DSN(addr net.Addr, database string, options ...string) string {
	q := url.Values{"database": {database}, "encrypt": {"disable"}, "dial timeout": {"60"}, "connection timeout": {"60"}}
	for i := 0; i+1 < len(options); i += 2 {
		q.Set(options[i], options[i+1])
	}
	user, password := User, Password
	if q.Has("user") {
		user = q.Get("user")
		q.Del("user")
	}
	if q.Has("password") {
		password = q.Get("password")
		q.Del("password")
	}
	u := url.URL{Scheme: "sqlserver", User: url.UserPassword(user, password), Host: addr.String(), RawQuery: q.Encode()}
	return u.String()
}

// Open returns a database handle that is closed with the test.
func Open(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	connector, err := mssql.NewConnector(dsn)
	if err != nil {
		t.Fatal(err)
	}
	if testnet.IsVirtual(t) {
		connector.Dialer = virtualNetwork{t}
	}
	db := testdriver.OpenDB(connector)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// Conn returns one connection, with its own sql.DB.
func Conn(t *testing.T, dsn string) *sql.Conn {
	t.Helper()
	c, err := Open(t, dsn).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Open returns a database handle for the node; see DSN.
func (n *Node) Open(t *testing.T, database string, options ...string) *sql.DB {
	t.Helper()
	return Open(t, DSN(n.TDS(), database, options...))
}

// Conn returns one connection to the node; see DSN.
func (n *Node) Conn(t *testing.T, database string, options ...string) *sql.Conn {
	t.Helper()
	return Conn(t, DSN(n.TDS(), database, options...))
}

// Beginner can begin a transaction. It is a *sql.DB or a *sql.Conn.
type Beginner interface {
	BeginTx(ctx context.Context, o *sql.TxOptions) (*sql.Tx, error)
}

// Begin starts a transaction that is rolled back when the test ends.
func Begin(t *testing.T, b Beginner) *sql.Tx {
	t.Helper()
	tx, err := b.BeginTx(context.Background(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

// BeginHolding is Begin for a transaction that holds a server connection until it ends. It sets a
// savepoint, because transaction pooling releases a transaction that is empty or has only read.
func BeginHolding(t *testing.T, b Beginner) *sql.Tx {
	t.Helper()
	tx := Begin(t, b)
	One[int](t, tx, "SAVE TRANSACTION held SELECT 1")
	return tx
}

// MustClose closes c and fails the test on an error. Use it with defer.
func MustClose(t *testing.T, c io.Closer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// Querier can run a query. It is a *sql.DB, a *sql.Conn or a *sql.Tx.
type Querier interface {
	QueryContext(ctx context.Context, q string, args ...any) (*sql.Rows, error)
}

// One returns a query's only value. It reads the whole response, because the driver cancels a
// request whose rows are closed early.
func One[T any](t *testing.T, q Querier, text string, args ...any) T {
	t.Helper()
	var all []T
	rows, err := q.QueryContext(t.Context(), text, args...)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	defer MustClose(t, rows)
	for rows.Next() {
		var v T
		if err := rows.Scan(&v); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		all = append(all, v)
	}
	if err := rows.Err(); err != nil || len(all) != 1 {
		t.Fatalf("%s: %d rows, %v", text, len(all), err)
	}
	return all[0]
}

// SQLError returns the number of a SQL Server error, 0 for any other.
func SQLError(err error) int32 {
	var e mssql.Error
	if errors.As(err, &e) {
		return e.Number
	}
	return 0
}

// SQLErrors returns the numbers of all server errors in err.
func SQLErrors(err error) []int32 {
	var e mssql.Error
	if !errors.As(err, &e) {
		return nil
	}
	numbers := []int32{e.Number}
	for _, one := range e.All {
		numbers = append(numbers, one.Number)
	}
	return numbers
}

// Eventually waits until f returns true, and returns how long that took.
func Eventually(t *testing.T, what string, f func() bool) time.Duration {
	t.Helper()
	return testwait.Within(t, testwait.Timeout, what, f)
}
