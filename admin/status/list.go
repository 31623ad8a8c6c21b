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

// omittedEntries is the format of the last entry of a longer list.
const omittedEntries = "and %d more"

// JoinList joins the first entries of a list into one cell, followed by a count of the rest.
func JoinList(entries []string) string {
	var kept []string
	for _, e := range entries[:min(len(entries), maxListEntries)] {
		kept = append(kept, strings.ReplaceAll(e, listSeparator, " / "))
	}
	if more := len(entries) - maxListEntries; more > 0 {
		kept = append(kept, fmt.Sprintf(omittedEntries, more))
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

// countOmitted returns the number of entries that JoinList has left out of a cell.
func countOmitted(cell string) (n int) {
	if entries := SplitList(cell); len(entries) > maxListEntries {
		_, _ = fmt.Sscanf(entries[maxListEntries], omittedEntries, &n) // n stays 0 for another format
	}
	return n
}
