//go:build !linux

package fleet

import "time"

// monotonic reads a clock that is never adjusted. It may stop while the machine is suspended.
func monotonic() time.Duration { return time.Since(processStart) }

var processStart = time.Now()
