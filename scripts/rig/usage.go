package rig

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Usage is the resource use of a process.
type Usage struct {
	CPU            time.Duration // user and system time since it started
	Resident, Peak int           // resident memory in bytes: current and highest
	Descriptors    int
}

// UsageOf returns the usage of a running process, or zero if there is none.
func UsageOf(pid int) (u Usage) {
	const tick, utime, stime = 10 * time.Millisecond, 11, 12
	if fields := statFields(pid); len(fields) > stime {
		user, _ := strconv.Atoi(fields[utime])
		system, _ := strconv.Atoi(fields[stime])
		u.CPU = time.Duration(user+system) * tick
	}
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	size := func(key string) (kb int) {
		_, rest, _ := strings.Cut(string(status), "\n"+key+":")
		_, _ = fmt.Sscan(rest, &kb)
		return kb << 10
	}
	u.Resident, u.Peak = size("VmRSS"), size("VmHWM")
	if info, err := os.Stat(fmt.Sprintf("/proc/%d/fd", pid)); err == nil {
		u.Descriptors = int(info.Size()) // 0 before Linux 6.2
	}
	return u
}

// Usage returns the process's usage. After its exit, only the CPU time is set.
func (p *Process) Usage() Usage {
	if p.Running() {
		return UsageOf(p.PID())
	}
	return Usage{CPU: p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()}
}

// LowerPriority gives the process's group a nice value that is higher than the caller's by n.
func (p *Process) LowerPriority(n int) error {
	const nice = 16
	own := statFields(os.Getpid())
	if len(own) <= nice {
		return errors.New("cannot read this process's nice value from /proc")
	}
	base, _ := strconv.Atoi(own[nice])
	return syscall.Setpriority(syscall.PRIO_PGRP, p.PID(), base+n)
}

// statFields returns the fields of a process's stat file that follow the command's name.
func statFields(pid int) []string {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
}

// Usage returns the usage of the server's latest process.
func (r *Redis) Usage() Usage { return r.proc.Usage() }
