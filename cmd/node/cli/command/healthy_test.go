package command

import (
	"slices"
	"strings"
	"testing"
)

// tryFor is like try, for a command that should have the given exit status. If that command is sluice status and should
// find no problem, its result is OK despite those that a busy machine causes. The nodes are right to report them.
func (o operator) tryFor(exit int, args []string) (string, int) {
	out, got := o.try(args...)
	if exit == 0 && got == 2 && args[0] == "status" && showsOnlyLoad(out) {
		return strings.Replace(out, "DEGRADED", "OK", 1), 0
	}
	return out, got
}

// showsOnlyLoad reports whether a status has problems, and each is a shortage of CPU or a late response of Redis.
func showsOnlyLoad(status string) bool {
	_, section, found := strings.Cut(status, "\nPROBLEMS\n")
	section, _, _ = strings.Cut(section, "\n\n")
	const late = "ledger calls are failing: no response within"
	isOther := func(problem string) bool {
		followsLateness := strings.Contains(section, late) && strings.Contains(problem, "the ledger is unreachable")
		return !followsLateness && !strings.Contains(problem, late) && !strings.Contains(problem, "short of CPU")
	}
	return found && !slices.ContainsFunc(strings.Split(section, "\n"), isOther)
}

func TestOnlyTheEffectsOfLoadAreExcused(t *testing.T) {
	const cpu, lost = "node-1: the node is short of CPU\n", "node-1: the ledger is unreachable\n"
	for problems, want := range map[string]bool{
		cpu: true,
		cpu + lost + "node-1: ledger calls are failing: no response within 2s\n": true,
		lost + "node-1: ledger calls are failing: connection refused\n":          false,
		lost:                              false,
		cpu + "database app1 is paused\n": false,
	} {
		if showsOnlyLoad("DEGRADED\n\nPROBLEMS\n"+problems+"\nNODE\n") != want {
			t.Errorf("want %t for:\n%s", want, problems)
		}
	}
}
