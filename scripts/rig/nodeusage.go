package rig

import (
	"fmt"
	"os"
	"strings"
)

// Processes lists the running processes of a started node, with the watchdog processes last.
func (n *Node) Processes() []Kin {
	members, guards := nodeProcesses(n.Current().PID())
	return append(members, guards...)
}

// Usage adds up the usage of the node's main process and of those that upgrades have started.
func (n *Node) Usage() Usage {
	main := n.Current()
	sum := main.Usage()
	for _, k := range group(main.PID()) {
		if k.PID != main.PID() {
			u := UsageOf(k.PID)
			sum.CPU += u.CPU
			sum.Resident += u.Resident
			sum.Peak += u.Peak
			sum.Descriptors += u.Descriptors
		}
	}
	return sum
}

// ProportionalMemory returns a process's resident bytes, with each shared page divided among the
// processes that map it (PSS). It returns 0 if the process has ended.
func ProportionalMemory(pid int) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	_, rest, _ := strings.Cut(string(text), "\nPss:")
	var kb int
	_, _ = fmt.Sscan(rest, &kb)
	return kb << 10
}
