package signals

import (
	"syscall"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testcap"
)

// PID 1 of a container notices a signal that would terminate any other process.
func TestNoSignalIsLostInAContainer(t *testing.T) {
	testcap.Namespaces(t)
	c := child("restores")
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	out, err := c.CombinedOutput()
	if err != nil || string(out) != "told: true" {
		t.Errorf("%v: %s", err, out)
	}
}
