package fleet

import (
	"time"

	"golang.org/x/sys/unix"
)

// monotonic reads a clock that is never adjusted and keeps running during suspend. A machine that
// was suspended for longer than limits.hold_time has lost its slots.
func monotonic() time.Duration {
	var ts unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts) != nil {
		return time.Since(processStart)
	}
	return time.Duration(ts.Nano())
}

var processStart = time.Now()
