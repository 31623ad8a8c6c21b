// Package plural counts things in English messages.
package plural

import (
	"fmt"
	"strings"
)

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
