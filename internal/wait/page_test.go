package wait

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table in docs/reference/waits.md")

func markdownTable() string {
	placeholders := strings.NewReplacer("%d", "*N*", "%q", `"*name*"`, "%v", "*error*")
	code := regexp.MustCompile(`SHOW [A-Z]+|RESUME|ENABLE|[\w.\[\]]+_\w+`)
	var b strings.Builder
	b.WriteString("| Name | Text | Limit | Error | Remedy |\n|---|---|---|---|---|\n")
	for _, d := range table[1:] {
		text := d.Text
		if d.Format != "" {
			text = placeholders.Replace(d.Format)
		}
		number := "The server's"
		if d.Error != 0 {
			number = fmt.Sprintf("%d", d.Error)
		} else if d.Limit == noLimit {
			number = "None"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", d.Reason, text, d.Limit, number, code.ReplaceAllString(d.Remedy, "`$0`"))
	}
	return b.String()
}

func TestPageIsCurrent(t *testing.T) {
	const path, marker = "../../docs/reference/waits.md", "<!-- make generate writes the rest of this page. -->\n\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	introduction, got, _ := strings.Cut(string(page), marker)
	if *update {
		if err := os.WriteFile(path, []byte(introduction+marker+markdownTable()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != markdownTable() {
		t.Error("waits.md is out of date; run make generate")
	}
}

func TestEveryReasonHasOneRow(t *testing.T) {
	source, err := os.ReadFile("table.go")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`Reason = "(\w+)"`).FindAllSubmatch(source, -1)
	if len(names) != len(table)-1 {
		t.Errorf("%d reasons have %d rows", len(names), len(table)-1)
	}
	for _, name := range names {
		r := Reason(name[1])
		if d := r.Describe(); r.Compact().Reason() != r || d.Text == "" || d.Limit == "" || d.Remedy == "" {
			t.Errorf("%s: %+v", r, d)
		}
	}
	if d := Reason("of_a_newer_node").Describe(); d != (Description{}) {
		t.Errorf("an unknown reason has %+v", d)
	}
}
