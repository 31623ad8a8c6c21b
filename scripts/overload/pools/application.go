package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/internal/driverbuild"
	"sluice.internal/sluice.git/scripts/rig"
)

// A driver is a client library with its connection pool.
type driver struct {
	name  string
	build func(context.Context) (command []string, err error)
	// format makes a connection string of a port, a database, a user, a password and an application name.
	format string
	modes  []mode
}

var drivers = []driver{
	{
		"HikariCP", func(ctx context.Context) ([]string, error) { return driverbuild.Java(ctx, "WritersClient") },
		"jdbc:sqlserver://127.0.0.1:%d;databaseName=%s;user=%s;password=%s;applicationName=%s;encrypt=false",
		[]mode{transaction, manual, autocommit},
	},
	{
		"SqlClient", func(ctx context.Context) ([]string, error) { return driverbuild.Dotnet(ctx, "--writers") },
		"Server=127.0.0.1,%d;Database=%s;User Id=%s;Password=%s;Application Name=%s;Encrypt=False",
		[]mode{transaction, autocommit},
	},
	{
		"Knex", func(ctx context.Context) ([]string, error) { return driverbuild.Node(ctx, "writers.js", "knex") },
		jsonFormat,
		[]mode{transaction, autocommit},
	},
	{
		"Sequelize", func(ctx context.Context) ([]string, error) { return driverbuild.Node(ctx, "writers.js", "sequelize") },
		jsonFormat,
		[]mode{transaction, autocommit},
	},
	{"Django", driverbuild.Django, jsonFormat, []mode{transaction, autocommit}},
}

const jsonFormat = `{"port": %d, "database": %q, "user": %q, "password": %q, "appName": %q}`

// A mode is how a call runs its statements.
type mode string

const (
	transaction mode = "transaction"
	manual      mode = "manual" // a transaction, in a pool whose connections have autocommit off
	autocommit  mode = "autocommit"
)

// A call takes a connection from a driver's pool, runs statements, and returns the connection.
type call struct {
	connection string
	mode       mode
	timeout    time.Duration // of each statement, in whole seconds; 0: none
	statements []string      // each has one parameter, @id
}

// Some results of a call.
const (
	succeeded    = "ok"
	timedOut     = "timeout"
	queueTimeout = "error 50004"
)

// An application is the process of one driver. It is safe for concurrent use.
type application struct {
	driver
	process *rig.Process
	in      io.WriteCloser
	ended   chan struct{} // closed at the end of its output

	mu      sync.Mutex
	lastID  int
	waiting map[int]chan<- string
}

func startApplication(ctx context.Context, d driver, dir string) (*application, error) {
	command, err := d.build(ctx)
	if err != nil {
		return nil, err
	}
	process, in, out, err := rig.StartTalking(d.name, filepath.Join(dir, d.name+".log"), command)
	if err != nil {
		return nil, err
	}
	a := &application{driver: d, process: process, in: in, ended: make(chan struct{}), waiting: map[int]chan<- string{}}
	go a.deliver(out)
	return a, nil
}

func (a *application) deliver(out io.ReadCloser) {
	defer close(a.ended)
	defer out.Close()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		number, result, _ := strings.Cut(lines.Text(), " ")
		id, _ := strconv.Atoi(number)
		a.mu.Lock()
		if reply, ok := a.waiting[id]; ok {
			reply <- result
			delete(a.waiting, id)
		}
		a.mu.Unlock()
	}
}

// do runs a call, and returns its value of @id and its result. An error means that the result is unknown.
func (a *application) do(ctx context.Context, c call) (id int, result string, err error) {
	reply := make(chan string, 1)
	a.mu.Lock()
	a.lastID++
	id = a.lastID
	a.waiting[id] = reply
	a.mu.Unlock()
	// A pipe takes a line of this length in one piece.
	if _, err := fmt.Fprintf(a.in, "%d\t%s\t%s\t%d\t%s\n", id, c.connection, c.mode, c.timeout/time.Second, strings.Join(c.statements, "\t")); err != nil {
		return id, "", fmt.Errorf("%s: %w", a.name, err)
	}
	select {
	case result := <-reply:
		return id, result, nil
	case <-a.ended:
		return id, "", fmt.Errorf("%s has ended: %s", a.name, a.process.Tail())
	case <-ctx.Done():
		return id, "", context.Cause(ctx)
	}
}

func (a *application) close() error {
	err := errors.Join(a.in.Close(), a.process.End(syscall.SIGTERM, stopTimeout))
	<-a.ended
	return err
}
