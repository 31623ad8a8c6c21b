package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

// Interact runs each line that the user enters, until the user exits. A failed command does not end the loop.
func (s *Shell) Interact(ctx context.Context, in *Prompt) error {
	version, err := s.ask(ctx, "SHOW VERSION")
	if err != nil {
		return err
	}
	name := s.Client.Address()
	for _, r := range status.Rows(version...) {
		name = status.Printable(r["node"])
		fmt.Fprintf(s.Err, "Connected to %s at %s (%s).\n", name, s.Client.Address(), status.Printable(r["version"]))
	}
	fmt.Fprintln(s.Err, `Type help for commands, Tab to complete, \format to change the output, exit to leave.`)
	words := s.vocabulary(ctx)
	for {
		line, err := in.readLine(ctx, name+"> ", words)
		if errors.Is(err, io.EOF) {
			fmt.Fprintln(s.Err)
			return nil
		} else if err != nil {
			return err
		}
		switch first, rest, _ := strings.Cut(strings.ToLower(strings.Trim(line, " \t\r\n;")), " "); first {
		case "":
		case "exit", "quit", `\q`:
			return nil
		case `\format`:
			err = s.Format.Set(strings.TrimSpace(rest))
		default:
			err = s.Run(ctx, line)
		}
		if ctx.Err() != nil {
			return errors.Join(err, context.Cause(ctx))
		}
		if err != nil {
			fmt.Fprintln(s.Err, terminal.Detect(s.Err).Paint(terminal.Red, "error:"), err)
		}
	}
}

// vocabulary asks the node for its commands and buckets, so completion fits its version.
func (s *Shell) vocabulary(ctx context.Context) (v vocabulary) {
	tables, _ := s.ask(ctx, "SHOW HELP; SHOW BUCKETS") // on failure, completion offers fewer words
	for _, r := range status.Rows(tables...) {
		if usage := r["command"]; usage != "" && !strings.HasPrefix(usage, "FLEET") && !strings.HasPrefix(usage, "SHOW ...") {
			v.usages = append(v.usages, strings.Fields(status.Printable(usage)))
		} else if id := r["bucket"]; id != "" {
			v.buckets = append(v.buckets, status.Printable(id))
		}
	}
	for _, format := range tableview.Formats {
		v.shellCommands = append(v.shellCommands, []string{`\format`, format})
	}
	v.shellCommands = append(v.shellCommands, []string{"exit"}, []string{"help"})
	return v
}
