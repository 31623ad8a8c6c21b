//go:build !linux

package fleet

import (
	"errors"
	"time"
)

func unended([]int) (all, unheard int, err error) {
	return 0, 0, errors.New("not supported on this operating system")
}

// orphanTimeout does not matter where unended finds nothing.
func orphanTimeout() time.Duration { return time.Minute }
