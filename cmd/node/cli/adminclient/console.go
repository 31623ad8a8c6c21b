package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

// MaxStatement is the longest text that a node accepts, in bytes.
const MaxStatement = 64 << 10

// CommandError means that the node has refused a console command, or that the command failed.
type CommandError struct {
	Text string // the error message, with control characters escaped
	// Nodes has each node's rows or node_error after a FLEET command.
	Nodes status.Table
}

func (e *CommandError) Error() string { return e.Text }

// Console runs console commands. After an error, it still returns the results of earlier commands.
func (c *Client) Console(ctx context.Context, text string) ([]status.Table, error) {
	return c.console(ctx, url.Values{}, text)
}

// console is Console with further query parameters.
func (c *Client) console(ctx context.Context, query url.Values, text string) ([]status.Table, error) {
	if len(text) > MaxStatement {
		return nil, fmt.Errorf("the commands are longer than %d KiB", MaxStatement>>10)
	}
	query.Set("format", "json")
	query.Set("envelope", "1")
	r, err := c.Debug(ctx, http.MethodPost, "/debug/console", query, text)
	if err != nil && !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		if text, ok := HasStatus(err, http.StatusUnprocessableEntity); ok {
			return nil, &CommandError{Text: text}
		}
		return nil, err
	}
	tables, failure, decodeErr := decode(r)
	switch {
	case decodeErr == nil && failure != nil:
		return tables, failure
	case err != nil:
		return nil, err
	case decodeErr != nil:
		return nil, fmt.Errorf("the response of %s is not that of a Sluice console: %w", c.Address(), decodeErr)
	}
	return tables, nil
}

func decode(r Response) (tables []status.Table, failure *CommandError, err error) {
	var a status.ConsoleResponse
	if err = json.Unmarshal(r.Body, &a); err == nil && a.Results == nil {
		err = errors.New("it has no results")
	}
	if err != nil {
		return nil, nil, err
	}
	for _, result := range a.Results {
		t, err := result.Table()
		if err != nil {
			return nil, nil, err
		}
		tables = append(tables, t)
	}
	if a.Error != "" {
		failure = &CommandError{Text: PrintableLines(a.Error)}
		if a.Nodes != nil {
			failure.Nodes, err = a.Nodes.Table()
		}
	}
	return tables, failure, err
}
