package tableview

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

func text(t *testing.T, table status.Table, f Format, width int) string {
	t.Helper()
	var b strings.Builder
	if err := Write(&b, table, f, terminal.Screen{Width: width}); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestLayoutFollowsTheWidth(t *testing.T) {
	t.Parallel()
	table := status.NewTable("client:i", "bucket", "pins", "why")
	table.Add(7, "b1", nil, "all 5 connections are in use")
	table.Add(12, "b1", "", "顧客")
	for width, want := range map[int]string{
		0:  "client  bucket  pins  why\n------  ------  ----  ----------------------------\n     7  b1            all 5 connections are in use\n    12  b1            顧客\n",
		44: "client  bucket  why\n------  ------  ----------------------------\n     7  b1      all 5 connections are in use\n    12  b1      顧客\n",
		32: "All rows: bucket=b1\nclient  why\n------  ------------------------\n     7  all 5 connections are in\n        use\n    12  顧客\n",
		26: "All rows: bucket=b1\n-- row 1 of 2\nclient  7\nwhy     all 5 connections\n        are in use\n-- row 2 of 2\nclient  12\nwhy     顧客\n",
	} {
		if got := text(t, table, Auto, width); got != want {
			t.Errorf("at width %d:\n%s\nwant:\n%s", width, got, want)
		}
	}
}

func TestEveryTableFitsAndKeepsItsValues(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var names []string
		for i := range 1 + r.IntN(15) {
			names = append(names, fmt.Sprint("column", i))
		}
		table, wide := status.NewTable(names...), 0
		for range 1 + r.IntN(4) {
			row := make([]any, len(names))
			for i := range row {
				n := r.IntN(3) * r.IntN(30)
				row[i], wide = strings.Repeat([]string{"界", "界 ", "x界e\u0301"}[r.IntN(3)], n), wide+n
			}
			table.Add(row...)
		}
		width := 20 + r.IntN(200)
		got := text(t, table, Auto, width)
		for line := range strings.SplitSeq(got, "\n") {
			if Width(line) > width {
				t.Fatalf("a line is wider than %d:\n%s", width, got)
			}
		}
		if n := strings.Count(got, "界"); n != wide && !strings.HasPrefix(got, "All rows") {
			t.Fatalf("%d of %d characters are shown:\n%s", n, wide, got)
		}
	}
}

func TestValuesStayText(t *testing.T) {
	t.Parallel()
	const app = "=cmd()\x1b[2J\u009b2J\u202e\r\x7f"
	table := status.NewTable("app", "difference:i")
	table.Add(app, json.Number("-1"))
	for _, f := range Formats {
		if got := text(t, table, Format(f), 80); strings.ContainsAny(got, "\x1b\u009b\u202e\r\x7f") {
			t.Errorf("%s: %q", f, got)
		}
	}
	if got := text(t, table, CSV, 0); !strings.Contains(got, "\n'=cmd()") || !strings.HasSuffix(got, ",-1\n") {
		t.Errorf("CSV: %q", got)
	}
	var rows []struct{ App string }
	if err := json.Unmarshal([]byte(text(t, table, JSON, 0)), &rows); err != nil || rows[0].App != app {
		t.Errorf("JSON: %q, %v", rows, err)
	}
}

func TestNoRows(t *testing.T) {
	t.Parallel()
	for f, want := range map[Format]string{Auto: "(no rows)\n", Vertical: "(no rows)\n", Wide: "a  b\n-  -\n", CSV: "a,b\n", JSON: "[]\n"} {
		if got := text(t, status.NewTable("a", "b"), f, 80); got != want {
			t.Errorf("%s: %q", f, got)
		}
	}
}

func TestLongClientListHidesMinorColumns(t *testing.T) {
	t.Parallel()
	table := status.NewTable("client:i", "app", "host", "address")
	for i := range 13 {
		table.Add(i, fmt.Sprint("shop", i), fmt.Sprint("web", i), fmt.Sprint("192.0.2.1:500", i))
	}
	for f, want := range map[Format]string{Auto: "    12  shop12\nNot shown: host, address.", Chosen: "web12"} {
		var b strings.Builder
		if err := Write(&b, table, f, terminal.Screen{Width: 28, Height: 24}); err != nil || !strings.Contains(b.String(), want) {
			t.Errorf("%s: %v\n%s", f, err, &b)
		}
	}
}
