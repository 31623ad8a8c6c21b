package wait

import (
	"cmp"
	"time"
)

// linkedLimit is empty in a release. The test of whole transactions cannot wait for ExtensionLimit, so it
// sets this variable to a shorter duration with the linker's -X flag.
var linkedLimit string

// defaultLimit is the limit of an Extension that has none of its own.
func defaultLimit() time.Duration {
	if linkedLimit == "" {
		return ExtensionLimit
	}
	limit, _ := time.ParseDuration(linkedLimit) // 0 after an error
	return cmp.Or(limit, ExtensionLimit)
}
