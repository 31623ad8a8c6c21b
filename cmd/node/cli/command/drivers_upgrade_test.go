package command

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// A lineClient sends a command to a driver's test script that runs with --lines, and never reopens its connection.
type lineClient func(verb, sql string) (string, error)

func startSuiteClient(t *testing.T, suite string, node net.Addr, encrypt string) lineClient {
	t.Helper()
	cmd := driverCases(t, strings.Replace(plainDSN(node), "encrypt=off", "encrypt="+encrypt, 1), suite, "--lines")
	cmd.Cancel = nil // the end of its input stops the script and its children
	cmd.Stderr = t.Output()
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	})
	results := bufio.NewReader(out)
	return func(verb, sql string) (string, error) {
		fmt.Fprintln(in, verb, sql)
		line, err := results.ReadString('\n')
		return strings.TrimSpace(strings.TrimPrefix(line, suite+"/")), err
	}
}

func startGoClient(t *testing.T, node net.Addr, encrypt string) lineClient {
	t.Helper()
	mode := map[string]string{"off": "disable", "login": "false", "on": "true"}[encrypt]
	c := nodetest.Conn(t, nodetest.DSN(node, "app1", "encrypt", mode, "trustservercertificate", "true"))
	return func(verb, sql string) (result string, err error) {
		if verb == "query" {
			err = c.QueryRowContext(t.Context(), strings.ReplaceAll(sql, "?", "@p1"), 1).Scan(&result)
			return result, err
		}
		tx := nodetest.Begin(t, c)
		if _, err = tx.ExecContext(t.Context(), sql); err == nil && verb == "commit" {
			return "ok", tx.Commit()
		}
		return "ok", errors.Join(err, tx.Rollback())
	}
}

// Drivers without session recovery keep their connection, settings, prepared statement and manual
// commit mode through three upgrades.
func TestDriversKeepTheirSessionsThroughUpgrades(t *testing.T) {
	needsEmbedded(t, "it runs its own node and server")
	python := driversPython(t)
	suites := driverSuites(python)
	for _, d := range []struct{ driver, suite, modes string }{
		{"jTDS", "jtds", "off on"},
		{"FreeTDS", "odbc", "off login on"},
		{"pytds", "freetds", "off"},
		{"go-mssqldb", "", "off login on"},
	} {
		t.Run(d.driver, func(t *testing.T) {
			t.Parallel()
			if d.suite != "" {
				suites[slices.IndexFunc(suites, func(s driverSuite) bool { return s.name == d.suite })].require(t)
			}
			if d.driver == "pytds" {
				driverSuite{needs: [][]string{{python, "-c", "import pytds"}}}.require(t)
			}
			p, node := newRestartableProgram(t, true)
			edit(t, p.config, "proxy: {", "proxy: {pooling: transaction, ")
			direct := nodetest.Open(t, nodetest.DSN(p.server.Addr(), "app1"))
			nodetest.One[int](t, direct, "CREATE TABLE kept (client int); SELECT 1")
			nodetest.MustClose(t, direct)
			p.start()
			var clients []lineClient
			for mode := range strings.FieldsSeq(d.modes) {
				if d.suite == "" {
					clients = append(clients, startGoClient(t, node, mode))
				} else {
					clients = append(clients, startSuiteClient(t, d.suite, node, mode))
				}
			}
			checkSessionsThroughUpgrades(t, p, clients)
		})
	}
}

func checkSessionsThroughUpgrades(t *testing.T, p *program, clients []lineClient) {
	t.Helper()
	for upgrades := range 4 {
		if upgrades > 0 {
			p.upgrade()
			p.awaitEndOfOverlap() // so all clients have passed to the new process
		}
		for i, client := range clients {
			expect := func(verb, sql, want string) {
				t.Helper()
				if got, err := client(verb, sql); got != want || err != nil {
					t.Fatalf("client %d after %d upgrades: %s %s: got %q, %v; want %q", i, upgrades, verb, sql, got, err, want)
				}
			}
			if upgrades == 0 {
				expect("commit", fmt.Sprintf("SET LOCK_TIMEOUT %d; SET DATEFIRST 3", 60000+i), "ok")
			}
			insert := fmt.Sprintf("INSERT kept VALUES (%d)", i)
			expect("rollback", insert, "ok")
			expect("commit", insert, "ok")
			// With autocommit off, this leaves a transaction open during the next upgrade.
			expect("query", fmt.Sprintf("SELECT CONCAT(@@LOCK_TIMEOUT, '/', @@DATEFIRST, '/', COUNT(*)) FROM kept WHERE client + ? = %d", i+1),
				fmt.Sprintf("%d/3/%d", 60000+i, upgrades+1))
		}
	}
}
