// Command wire imitates the requests of Microsoft's ODBC driver, for use where its license has not
// been accepted. It prints a line for each case, as the driver suites do; ../../README.md describes
// them and the TDS_* variables.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

type testCase struct {
	name  string
	needs string // a required capability, or ""
	run   func() (string, error)
}

func main() {
	cases := slices.Concat(requestCases(), cursorCases(), leakCases(), patternCases())
	lacks := strings.Split(os.Getenv("TDS_LACKS"), ",")
	failed := false
	for _, c := range cases {
		if len(os.Args) > 1 && !slices.ContainsFunc(os.Args[1:], func(p string) bool { return strings.HasPrefix(c.name, p) }) {
			continue
		}
		text := "SKIP the endpoint lacks " + c.needs
		if c.needs == "" || !slices.Contains(lacks, c.needs) {
			var err error
			if text, err = c.run(); err != nil {
				text, failed = strings.TrimSpace("FAIL "+text+" "+err.Error()), true
			}
		}
		fmt.Printf("%s\t%s\n", c.name, strings.ReplaceAll(text, "\n", `\n`))
	}
	if failed {
		os.Exit(1)
	}
}
