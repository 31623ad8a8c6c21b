// Package cpuclock reads the CPU time of other processes.
package cpuclock

import (
	"time"

	"golang.org/x/sys/unix"
)

// Of returns the CPU time that a process has used, or 0 after its exit. It is more precise than /proc.
func Of(pid int) time.Duration {
	const schedulerClock = 2 // see clock_getcpuclockid(3)
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|schedulerClock), &t)
	return time.Duration(t.Nano())
}
