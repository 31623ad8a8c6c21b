//go:build !linux

package fleet

import (
	"errors"
	"time"
)

func unended([]int) (all, unheard int, err error) {
	return 0, 0, errors.New("not supported on this operating system")
}

// orphanTimeout is arbitrary here, because this platform cannot list closing connections.
func orphanTimeout() time.Duration { return time.Minute }
