package main

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	mssql "github.com/microsoft/go-mssqldb"
)

const (
	testDatabase   = "scratch"
	secondDatabase = "second" // database of the login app, which docker/sql/server.sql creates
)

var batchSeparator = regexp.MustCompile(`(?mi)^GO\s*$`)

// server is a running SQL Server. All of its logins have the same password.
type server struct{ address, password string }

// setUp creates the databases and the second login, and returns @@VERSION. It connects
// as the tests do: from this machine, as sa, without encryption.
func (s server) setUp(ctx context.Context) (version string, err error) {
	stackScript, err := os.ReadFile("docker/sql/server.sql")
	if err != nil {
		return "", err
	}
	batches := append([]string{
		"IF DB_ID(N'" + testDatabase + "') IS NULL CREATE DATABASE " + testDatabase,
		"ALTER DATABASE " + testDatabase + " SET ALLOW_SNAPSHOT_ISOLATION ON",
	}, batchSeparator.Split(strings.NewReplacer("$(Database)", secondDatabase, "$(Password)", s.password).Replace(string(stackScript)), -1)...)
	// SQL Server accepts logins before it has recovered model, which CREATE DATABASE copies.
	err = poll(ctx, func() (bool, error) {
		version, err = s.execute(ctx, batches)
		return err == nil, err
	})
	if err != nil {
		return "", fmt.Errorf("cannot create the test databases: %w", err)
	}
	return version, nil
}

// execute runs batches on one new connection, and returns @@VERSION.
func (s server) execute(ctx context.Context, batches []string) (version string, err error) {
	u := url.URL{Scheme: "sqlserver", User: url.UserPassword("sa", s.password), Host: s.address, RawQuery: "encrypt=disable&connection+timeout=60"}
	connector, err := mssql.NewConnector(u.String())
	if err != nil {
		return "", err
	}
	db := sql.OpenDB(connector)
	defer func() { _ = db.Close() }()
	conn, err := db.Conn(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	for _, batch := range batches {
		if strings.TrimSpace(batch) == "" {
			continue
		}
		if _, err := conn.ExecContext(ctx, batch); err != nil {
			return "", err
		}
	}
	err = conn.QueryRowContext(ctx, "SELECT @@VERSION").Scan(&version)
	return version, err
}

// connectionString is the argument of sluice verify, which reads the password from a variable.
func (s server) connectionString(user, database string) string {
	return "sqlserver://" + user + "@" + s.address + "?database=" + database
}

// dsn is the value of SLUICE_TEST_SERVER.
func (s server) dsn() string {
	u := url.URL{Scheme: "tds", User: url.UserPassword("sa", s.password), Host: s.address, Path: testDatabase}
	u.RawQuery = url.Values{"user2": {"app"}, "password2": {s.password}, "database2": {secondDatabase}}.Encode()
	return u.String()
}
