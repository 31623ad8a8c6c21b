package admission

import (
	"runtime"
	"syscall"
	"time"
)

// passes ends a pass by yielding, because the runtime does not poll anonymous pipes on Windows. Such a
// pass runs the runnable goroutines, but may leave ready sockets to a later one.
type passes struct{}

func newPasses() (*passes, error) { return &passes{}, nil }

func (*passes) await() { runtime.Gosched() }

func (*passes) close() {}

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var created, exited, kernel, user syscall.Filetime
	self, _ := syscall.GetCurrentProcess()                               // a constant pseudo handle
	_ = syscall.GetProcessTimes(self, &created, &exited, &kernel, &user) // cannot fail with that handle
	ticks := func(t syscall.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(ticks(kernel)+ticks(user)) * 100 * time.Nanosecond
}
