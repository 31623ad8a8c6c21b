package rig

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Kin is a descendant of a child process. Its start time distinguishes it from a later process with
// the same PID.
type Kin struct {
	PID   int
	start string
}

// Children lists the processes that pid has started and that still run.
func Children(pid int) []Kin {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return nil
	}
	var all []Kin
	for _, task := range tasks {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, task.Name()))
		if err != nil {
			continue
		}
		for word := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(word); err == nil {
				if start, ok := startTime(child); ok {
					all = append(all, Kin{child, start})
				}
			}
		}
	}
	return all
}

// group lists the running members of a process group.
func group(id int) []Kin {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var all []Kin
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if of, err := syscall.Getpgid(pid); err != nil || of != id {
			continue
		}
		if start, ok := startTime(pid); ok {
			all = append(all, Kin{pid, start})
		}
	}
	return all
}

// nodeProcesses lists the processes of the node that was started as pid. members is the node's
// process group, which has several processes after an in-place upgrade. Each member may have a
// guard, which is a child process in a separate group.
func nodeProcesses(pid int) (members, guards []Kin) {
	members = group(pid)
	for _, m := range members {
		for _, k := range Children(m.PID) {
			if !slices.Contains(members, k) {
				guards = append(guards, k)
			}
		}
	}
	return members, guards
}

// startTime is when a process started, in ticks; ok is false if it has ended.
func startTime(pid int) (start string, ok bool) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", false
	}
	// The second field is the name in parentheses, which may contain spaces.
	at := strings.LastIndex(string(text), ") ")
	fields := strings.Fields(string(text[at+1:]))
	const state, started = 0, 19
	if at < 0 || len(fields) <= started || fields[state] == "Z" {
		return "", false
	}
	return fields[started], true
}

// Running reports whether the process still runs. A later process with the same PID does not count.
func (k Kin) Running() bool {
	start, ok := startTime(k.PID)
	return ok && start == k.start
}

// Kill kills the process if it still runs.
func (k Kin) Kill() {
	if k.Running() {
		_ = syscall.Kill(k.PID, syscall.SIGKILL) // it may have ended just now
	}
}

// KillFamily kills a node's process, the processes that its upgrades have started, and their guards.
func (p *Process) KillFamily() error {
	members, guards := nodeProcesses(p.PID())
	p.exitRequested.Store(true)
	for _, k := range slices.Concat(guards, members) {
		k.Kill()
	}
	return p.End(syscall.SIGKILL, nodeStopTimeout)
}
