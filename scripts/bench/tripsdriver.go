package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
)

// driver is a suite of scripts/drivers that has clients for the command "trips".
type driver struct {
	name, suite  string
	needs        [][]string // commands that succeed if the driver is installed
	keepsHandles bool       // its clients keep prepared statements
}

func tripsDrivers() []driver {
	python := cmp.Or(os.Getenv("DRIVERS_PYTHON"), "/usr/bin/python3")
	return []driver{
		{"efcore", "dotnet", [][]string{{"dotnet", "--list-sdks"}}, false},
		{"jdbc", "jdbc", [][]string{{"java", "-version"}, {"mvn", "--version"}}, true},
		{"pyodbc", "odbc", [][]string{{python, "-c", "import pyodbc, sqlalchemy; pyodbc.drivers().index('FreeTDS')"}}, false},
		{"tedious", "tedious", [][]string{{"node", "--version"}, {"npm", "--version"}}, false},
	}
}

var errNotInstalled = errors.New("not installed")

// driverProcess runs the clients of a driver. scripts/drivers/README.md describes its protocol.
type driverProcess struct {
	driver
	process *process
}

// startDriver builds the driver's suite if necessary, and starts it.
func (l *lab) startDriver(ctx context.Context, d driver) (*driverProcess, error) {
	for _, argv := range d.needs {
		if exec.CommandContext(ctx, argv[0], argv[1:]...).Run() != nil {
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w (%s failed)", errNotInstalled, strings.Join(argv, " ")))
		}
	}
	dsn := url.URL{Scheme: "tds", User: url.UserPassword(l.opts.user, l.opts.password), Host: "127.0.0.1"}
	p, err := l.trackProcess(startWithPipes(ctx, l.dir, d.name, "scripts/drivers/run.sh", dsn.String(), d.suite, "--", "--trips"))
	if err != nil {
		return nil, err
	}
	// A signal reaches only the script, and its children would keep the pipes open.
	context.AfterFunc(ctx, func() { p.in.Close(); p.out.Close() })
	dp := &driverProcess{d, p}
	_, err = dp.response()
	return dp, err
}

func (d *driverProcess) response() (string, error) {
	line, err := d.process.readLine(d.suite + "/")
	if err != nil {
		return "", err
	}
	if why, ok := strings.CutPrefix(line, "suite\tSKIP "); ok {
		return "", fmt.Errorf("%w (%s)", errNotInstalled, why)
	}
	results, ok := strings.CutPrefix(line, "ok")
	if !ok {
		return "", d.process.withOutput(errors.New(line))
	}
	return results, nil
}

func (d *driverProcess) command(name, address string, fields ...string) (string, error) {
	if _, err := fmt.Fprintln(d.process.in, strings.Join(append([]string{name, port(address)}, fields...), " ")); err != nil {
		return "", d.process.withOutput(err)
	}
	return d.response()
}

// open connects clients to an address, spread evenly over databases.
func (d *driverProcess) open(address string, clients int, databases []string) error {
	fields := make([]string, clients)
	for i := range fields {
		fields[i] = databases[i%len(databases)]
	}
	_, err := d.command("open", address, fields...)
	return err
}

func (d *driverProcess) run(address string, p plan) (outcome, error) {
	line, err := d.command("run", address, p.String())
	if err != nil {
		return outcome{}, err
	}
	o, err := parseOutcome(line, len(p))
	if o.failed > 0 {
		fmt.Fprintln(os.Stderr, d.process.withOutput(fmt.Errorf("%d of %d operations failed", o.failed, len(p))))
	}
	return o, err
}

func (d *driverProcess) close(address string) error {
	_, err := d.command("close", address)
	return err
}
