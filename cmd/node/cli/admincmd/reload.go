package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/startupkey"
)

// Reload reloads the node that c calls, or all nodes if fleet is true, and prints the outcome to w. It
// returns an error unless every node confirms. fallbacks is the value of --confirm: how many tenants
// the operator expects to fall back to another server. redirects has the values of --redirect.
func Reload(ctx context.Context, c *adminclient.Client, fleet bool, fallbacks int, redirects []string, w io.Writer) error {
	command := "RELOAD"
	if fleet {
		command = "FLEET RELOAD"
	}
	if fallbacks != 0 {
		command += fmt.Sprint(" FALLBACKS ", fallbacks)
	}
	separator := " REDIRECT "
	for _, r := range redirects {
		if !strings.Contains(r, "=") {
			return fmt.Errorf("--redirect %q lacks its target; use the text from the refused reload, such as erp1=sql2", r)
		}
		command += separator + sqlquote.String(r)
		separator = ", "
	}
	tables, err := c.Console(ctx, command)
	if e, ok := errors.AsType[*adminclient.CommandError](err); ok && len(e.Nodes.Rows) > 0 {
		tables = []status.Table{e.Nodes}
	} else if err != nil {
		return err
	}
	rows := status.Rows(tables...)
	if len(rows) == 0 {
		return fmt.Errorf("%s did not confirm the reload", c.Address())
	}
	screen := terminal.Detect(w)
	text, failed := describeReload(rows, screen)
	if !fleet && strings.Contains(tables[0].Message, "FLEET") {
		text += screen.Paint(terminal.Dim, "Only this node was reloaded. Use --fleet for all nodes.") + "\n"
	}
	if _, err := io.WriteString(w, text); err != nil {
		return err
	}
	if failed {
		return errors.New("not all nodes confirmed the reload; nothing was undone")
	}
	return err
}

// describeReload groups the nodes by outcome. Failures come last, where the user sees them next to
// the shell prompt.
func describeReload(rows []status.Row, screen terminal.Screen) (text string, failed bool) {
	var good, bad []string
	nodes := map[string][]string{} // node names by outcome
	for _, r := range rows {
		outcome, list := describeSuccess(r, screen), &good
		if why := r[status.NodeError]; why != "" {
			outcome, list = screen.Paint(terminal.Red, "failed")+"\n  "+strings.ReplaceAll(adminclient.PrintableLines(why), "\n", "\n  ")+"\n", &bad
		}
		if nodes[outcome] == nil {
			*list = append(*list, outcome)
		}
		nodes[outcome] = append(nodes[outcome], status.Printable(r["node"]))
	}
	for _, outcome := range slices.Concat(good, bad) {
		text += strings.TrimPrefix(strings.Join(nodes[outcome], ", ")+": "+outcome, ": ")
	}
	return text, len(bad) > 0
}

func describeSuccess(r status.Row, screen terminal.Screen) string {
	text := screen.Paint(terminal.Green, status.Printable(r["result"])) + "\n"
	if r["changed"]+r["needs_restart"] == "" {
		text += "  no changes\n"
	}
	for _, list := range []struct {
		column, label string
		color         terminal.Color
	}{{"changed", "", terminal.Plain}, {"needs_restart", "not applied until you " + startupkey.Action() + ": ", terminal.Yellow}, {"warnings", "warning: ", terminal.Yellow}} {
		for _, entry := range status.SplitList(r[list.column]) {
			text += "  " + screen.Paint(list.color, list.label+status.Printable(entry)) + "\n"
		}
	}
	return text
}
