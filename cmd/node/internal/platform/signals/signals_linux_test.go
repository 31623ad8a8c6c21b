package signals

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// PID 1 of a container notices a signal that would terminate any other process.
func TestNoSignalIsLostInAContainer(t *testing.T) {
	c := child("restores")
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	out, err := c.CombinedOutput()
	if errors.Is(err, os.ErrPermission) {
		t.Skip("no namespace for processes: ", err)
	}
	if err != nil || string(out) != "told: true" {
		t.Errorf("%v: %s", err, out)
	}
}
