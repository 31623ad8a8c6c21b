package fleet

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// monotonic reads a clock that is never adjusted and keeps running during suspend. A machine that
// was suspended for longer than limits.hold_time has lost its slots.
func monotonic() time.Duration {
	var ts unix.Timespec
	// Every request reads this clock several times. An ordinary system call would wake the runtime's monitor thread.
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		return time.Since(processStart)
	}
	return time.Duration(ts.Nano())
}

var processStart = time.Now()
