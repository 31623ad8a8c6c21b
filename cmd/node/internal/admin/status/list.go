package status

import (
	"fmt"
	"strings"
)

// listSeparator separates list entries in one cell. Commas and semicolons would not work, because
// messages contain them.
const listSeparator = " | "

// maxListEntries is the number of entries that JoinList keeps.
const maxListEntries = 30

// JoinList joins the first entries of a list into one cell, followed by a count of the rest.
func JoinList(entries []string) string {
	var kept []string
	for _, e := range entries[:min(len(entries), maxListEntries)] {
		kept = append(kept, strings.ReplaceAll(e, listSeparator, " / "))
	}
	if more := len(entries) - maxListEntries; more > 0 {
		kept = append(kept, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(kept, listSeparator)
}

// SplitList reverses JoinList.
func SplitList(cell string) []string {
	if cell == "" {
		return nil
	}
	return strings.Split(cell, listSeparator)
}
