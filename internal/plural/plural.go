// Package plural counts things in English messages.
package plural

import (
	"fmt"
	"strings"
)

// List joins the first names, at most shown, and counts the others, as in "a, b and 3 more".
func List(names []string, shown int) string {
	if more := len(names) - shown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Count returns n with the singular or plural of a regular noun, such as "1 client" or "2 processes".
func Count[N int | int64](n N, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "s"):
		noun += "es"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
