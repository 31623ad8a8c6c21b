// Package testdriver opens go-mssqldb connections that do not share buffers.
//
// The driver parses each response in a goroutine, which can outlive a query that failed or was
// canceled. Close returns the connection's buffer to a global pool without waiting for that
// goroutine. The next connection then races with it, and the race detector fails every running test.
package testdriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"

	mssql "github.com/microsoft/go-mssqldb"
)

// Open replaces sql.Open in tests.
func Open(dsn string) (*sql.DB, error) {
	c, err := mssql.NewConnector(dsn)
	if err != nil {
		return nil, err
	}
	return OpenDB(c), nil
}

// OpenDB replaces sql.OpenDB in tests.
func OpenDB(c *mssql.Connector) *sql.DB {
	return sql.OpenDB(connector{c})
}

type connector struct{ *mssql.Connector }

// Connect disables the function that recycles the buffer. The driver has no option for this, and
// closing the socket without its Close would omit the TLS closure alert that real clients send.
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	recycle := bufferOf(conn).FieldByName("bufClose")
	reflect.NewAt(recycle.Type(), recycle.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(func() {}))
	return conn, nil
}

// bufferOf panics if a version of the driver renames these fields.
func bufferOf(conn any) reflect.Value {
	return reflect.ValueOf(conn).Elem().FieldByName("sess").Elem().FieldByName("buf").Elem()
}
