package tdstest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"
)

// Withheld returns how long this process's threads have waited for a CPU, divided by
// the number of CPUs. It is 0 on systems that do not report this. Tests subtract it
// from wall-clock measurements.
func Withheld() time.Duration {
	var sum time.Duration
	threads, _ := filepath.Glob("/proc/self/task/*/schedstat") // cannot fail: the pattern is valid
	for _, file := range threads {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // the thread has ended
		}
		var ran, waited time.Duration
		if _, err := fmt.Sscan(string(text), &ran, &waited); err == nil {
			sum += waited
		}
	}
	return sum / time.Duration(runtime.NumCPU())
}
