package console_test

import (
	"flag"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

var docs = flag.Bool("docs", false, "write the outputs in docs/reference/console.md again")

const consoleDoc = "../../docs/reference/console.md"

// exampleRows is the maximum number of rows in an example output.
const exampleRows = 1

// outputs matches each marker comment in docs/reference/console.md and the code block below it.
var outputs = regexp.MustCompile("<!-- ([A-Z][A-Za-z0-9 -]*) -->\n(\n```\n(?s:.*?)\n```\n)?")

// columnLists matches each table row that lists the columns of a command.
var columnLists = regexp.MustCompile("(?m)^\\| `(SHOW [A-Z]+)` \\| `([^|]+)` \\|")

// docs/reference/console.md shows the output of the commands. With -docs the test regenerates it,
// and otherwise compares the columns.
func TestConsoleDoc(t *testing.T) {
	text, err := os.ReadFile(consoleDoc)
	if err != nil {
		t.Fatal(err)
	}
	n := nodetest.StartBusyNode(t)
	nodetest.Eventually(t, "the other node has slots, and all agree", func() bool {
		_, nodes := n.Get(t, "health", "/debug/actors?show=nodes")
		return strings.Contains(nodes, "node-2") && strings.Count(nodes, `"difference": 0`) == strings.Count(nodes, `"difference"`)
	})
	log := slog.New(slog.DiscardHandler)
	op := console.New(t.Context(), n.Config, n, n.Status(), log).Open(&tds.Login7{UserName: configs.RoleAdmin, Password: nodetest.Password}, 0, "")
	answer := func(command string) string {
		if command == "LOG" {
			return clientLine(t, n)
		}
		a := op.Run(t.Context(), command)
		if a.Err != nil || len(a.Results) != 1 {
			t.Fatalf("%s: %v", command, a.Err)
		}
		table := status.Table(a.Results[0])
		if command != "SHOW HELP" {
			table.Rows = table.Rows[:min(len(table.Rows), exampleRows)]
		}
		var b strings.Builder
		b.WriteString(command + "\n\n")
		table.WriteText(&b)
		return strings.TrimRight(b.String(), "\n")
	}
	lists := columnLists.FindAllStringSubmatch(string(text), -1)
	if len(lists) < 10 {
		t.Errorf("%d column lists in the reference", len(lists))
	}
	for _, m := range lists {
		if have, want := strings.ReplaceAll(m[2], "`, `", " "), columnsIn(answer(m[1])); have != want {
			t.Errorf("%s: the reference has the columns\n%s\nand not\n%s", m[1], have, want)
		}
	}
	count := 0
	made := outputs.ReplaceAllStringFunc(string(text), func(was string) string {
		count++
		m := outputs.FindStringSubmatch(was)
		now := answer(m[1])
		if !*docs && m[1] != "LOG" && columnsIn(m[2]) != columnsIn("\n```\n"+now) {
			t.Errorf("%s: the reference has the columns\n%s\nand not\n%s\n(-args -docs writes it again)", m[1], columnsIn(m[2]), columnsIn("\n```\n"+now))
		}
		return "<!-- " + m[1] + " -->\n\n```\n" + now + "\n```\n"
	})
	if count < 8 {
		t.Errorf("%d outputs in the reference", count)
	}
	for name := range n.Status().Tables {
		if !strings.Contains(made, "SHOW "+strings.ToUpper(name)) {
			t.Errorf("SHOW %s is not in the reference", strings.ToUpper(name))
		}
	}
	if *docs {
		if err := os.WriteFile(consoleDoc, []byte(made), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// columnsIn returns the column names of an output block, which are above the line of dashes.
func columnsIn(block string) string {
	lines := strings.Split(block, "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, "---") {
			return strings.Join(strings.Fields(lines[i-1]), " ")
		}
	}
	return ""
}

// clientLine returns the log line of a disconnected client.
func clientLine(t *testing.T, n *nodetest.Node) string {
	t.Helper()
	nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "RESUME reports")
	db := n.Open(t, "app1", "app name", "report for the log")
	tx := nodetest.Begin(t, db)
	nodetest.One[int](t, tx, "SELECT 1")
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	_ = db.Close()
	line := ""
	nodetest.Eventually(t, "the client is logged", func() bool {
		for l := range strings.Lines(n.Log.String()) {
			if strings.Contains(l, "client disconnected") && strings.Contains(l, "report for the log") {
				line = strings.TrimSpace(l)
			}
		}
		return line != ""
	})
	return line
}
