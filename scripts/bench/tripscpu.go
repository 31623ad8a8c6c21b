package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// cpuUse holds the CPU time of each process in a block, or the difference of two readings.
type cpuUse struct {
	machine                     time.Duration // total of all processes, steal time included
	driver, proxy, link, server time.Duration
}

func (u cpuUse) minus(v cpuUse) cpuUse {
	return cpuUse{u.machine - v.machine, u.driver - v.driver, u.proxy - v.proxy, u.link - v.link, u.server - v.server}
}

// readCPUUse reads the CPU times for the given process IDs. proxy is 0 for a direct connection.
func readCPUUse(driver, proxy, server int) (u cpuUse, err error) {
	u.driver = familyCPUTime(driver) // the driver is a script, so include its children
	u.proxy, u.link, u.server = cpuTime(proxy), cpuTime(os.Getpid()), cpuTime(server)
	u.machine, err = machineBusy()
	return u, err
}

// familyCPUTime returns the CPU time of a process and its descendants. A process that
// has exited counts as 0.
func familyCPUTime(pid int) time.Duration {
	sum := cpuTime(pid)
	for _, child := range rig.Children(pid) {
		sum += familyCPUTime(child.PID)
	}
	return sum
}

func machineBusy() (time.Duration, error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	const idle, ioWait, steal, perSecond = 4, 5, 8, 100
	line, _, _ := strings.Cut(string(b), "\n")
	var busy time.Duration
	for i, field := range strings.Fields(line) {
		if i == 0 || i == idle || i == ioWait || i > steal {
			continue
		}
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, fmt.Errorf("/proc/stat: %w", err)
		}
		busy += time.Duration(ticks) * time.Second / perSecond
	}
	return busy, nil
}
