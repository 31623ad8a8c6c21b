package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/routing/directory"
)

// Shell runs commands on one node.
type Shell struct {
	Client  *adminclient.Client
	Timeout time.Duration // timeout for each request
	Format  tableview.Format
	Columns []string  // the columns to print; nil for all
	Out     io.Writer // receives only result rows
	Err     io.Writer // receives messages
}

var (
	errNoCommand = errors.New("no console command was given; SHOW HELP lists them")
	errPartial   = errors.New("the result is incomplete, because not all nodes returned rows")
)

// Run runs the commands in text until one fails.
func (s *Shell) Run(ctx context.Context, text string) error {
	tables, err := s.Client.Script(ctx, s.Timeout, text)
	if len(tables) == 0 && err == nil {
		return errNoCommand
	}
	format := s.Format
	if format == tableview.Auto && len(s.Columns) > 0 {
		format = tableview.Chosen
	}
	for i, t := range tables {
		t, unknown := tableview.Select(t, s.Columns)
		err = errors.Join(err, unknown) // the command has already run, so print its whole result despite an unknown column
		if i > 0 && s.Format != tableview.JSON {
			fmt.Fprintln(s.Out)
		}
		if len(t.Columns) > 0 || t.Message == "" || s.Format == tableview.JSON {
			if err := tableview.Write(s.Out, t, format, terminal.Detect(s.Out)); err != nil {
				return err
			}
		}
		if t.Message != "" {
			fmt.Fprintln(s.Err, terminal.Detect(s.Err).Paint(terminal.Yellow, status.Printable(t.Message)))
		}
	}
	if err == nil && slices.ContainsFunc(status.Rows(tables...), func(r status.Row) bool { return r[status.NodeError] != "" }) {
		return errPartial
	}
	return err
}

// RunAll reads r to its end, and then runs the commands in it.
func (s *Shell) RunAll(ctx context.Context, r io.Reader) error {
	text, err := await(ctx, func() (string, error) {
		data, err := io.ReadAll(io.LimitReader(directory.Text(r), 2*adminclient.MaxStatement))
		return string(data), err
	})
	if err != nil {
		return fmt.Errorf("standard input: %w", err)
	}
	return s.Run(ctx, strings.TrimSuffix(text, "\n"))
}

func (s *Shell) ask(ctx context.Context, text string) ([]status.Table, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	return s.Client.Console(ctx, text)
}

// await calls read and returns its result, or the error of ctx if that ends first. A read of
// standard input cannot be interrupted; the process exits without waiting for it.
func await(ctx context.Context, read func() (string, error)) (string, error) {
	var (
		text string
		err  error
	)
	done := make(chan struct{})
	go func() {
		defer close(done)
		text, err = read()
	}()
	select {
	case <-done:
		return text, err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
