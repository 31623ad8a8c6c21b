package command

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// An upgrade works even if the node is PID 1 of a container. That process must stay alive, or
// the container would stop, and must reap exited processes.
func TestProgramIsUpgradedAsProcessOne(t *testing.T) {
	t.Parallel()
	p, port := newLongDrainProgram(t, true)
	p.attr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	probe := exec.Command(p.binary, "version")
	probe.SysProcAttr = p.attr
	if err := probe.Run(); err != nil {
		t.Skip("cannot create a PID namespace:", err)
	}
	p.start()
	if pid := p.status().PID; pid != 1 {
		t.Fatalf("the node is process %d", pid)
	}
	var started []int
	for range 3 {
		old := openTransactions(t, port, 1)
		p.upgrade()
		started, _ = p.processes()
		mustSucceed(t, "a client is served", query(t, port))
		finish(t, old...)
	}
	nodetest.Eventually(t, "only the main and the serving process exist, and no zombie", func() bool {
		left := 0
		for _, pid := range started {
			if _, err := os.Stat(fmt.Sprint("/proc/", pid)); err == nil {
				left++
			}
		}
		return left == 2
	})
	p.stop()
}
