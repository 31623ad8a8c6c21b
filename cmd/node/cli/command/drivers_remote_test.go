package command

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// A remote passes a command of the stall/ cases to a driver, and returns the driver's error.
// scripts/drivers/README.md lists the commands.
type remote func(command string) error

// controlRemotes runs the stall/ cases of a suite, and calls use for each of their drivers.
func controlRemotes(t *testing.T, cmd *exec.Cmd, use func(driver string, do remote)) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(cmd.Environ(), fmt.Sprint("TDS_STALL=", listener.Addr().(*net.TCPAddr).Port))
	var out []byte
	ended := make(chan error, 1)
	go func() {
		defer listener.Close()
		var err error
		out, err = cmd.CombinedOutput()
		ended <- err
	}()
	drivers := 0
	for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
		drivers++
		controlRemote(c, use)
	}
	if err := <-ended; err != nil || drivers == 0 || drivers != strings.Count(string(out), "\tdone") {
		t.Errorf("%d drivers have run: %v\n%s", drivers, err, out)
	}
}

func controlRemote(c net.Conn, use func(driver string, do remote)) {
	defer c.Close()
	lines := bufio.NewScanner(c)
	lines.Scan()
	use(lines.Text(), func(command string) error {
		fmt.Fprintln(c, command)
		switch {
		case !lines.Scan():
			return errors.New("the driver's process has ended")
		case lines.Text() != "ok":
			return errors.New(lines.Text())
		}
		return nil
	})
}

// goRemote runs the commands with go-mssqldb, in this process.
func goRemote(t *testing.T, n *nodetest.Node) remote {
	var (
		db   *sql.DB
		conn *sql.Conn
		tx   *sql.Tx
	)
	run := func(ctx context.Context, text string) (err error) {
		if tx != nil {
			_, err = tx.ExecContext(ctx, text)
		} else {
			_, err = conn.ExecContext(ctx, text)
		}
		return err
	}
	return func(line string) (err error) {
		switch command, text, _ := strings.Cut(line, " "); command {
		case "connect":
			db = nodetest.Open(t, nodetest.DSN(n.TDS(), "app1"))
			conn, err = db.Conn(t.Context())
		case "begin":
			tx, err = conn.BeginTx(t.Context(), nil)
		case "commit":
			err = tx.Commit()
			tx = nil
		case "run":
			err = run(t.Context(), text)
		case "expire":
			ctx, cancel := context.WithCancel(t.Context()) // at a deadline, the driver would give up its connection
			defer cancel()
			defer time.AfterFunc(3*time.Second, cancel).Stop()
			err = run(ctx, text)
		case "close":
			if tx != nil {
				_ = tx.Rollback() // Close would wait for it
				tx = nil
			}
			err = errors.Join(conn.Close(), db.Close())
		default:
			err = fmt.Errorf("no command %s", command)
		}
		return err
	}
}
