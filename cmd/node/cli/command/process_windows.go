package command

import "syscall"

// upgradeSignal is never delivered on Windows.
const upgradeSignal = syscall.Signal(31)

// raiseFileLimit has nothing to do: only memory limits the number of sockets.
func raiseFileLimit() {}

func fileLimit() int { return 0 }

// reapOrphans does nothing: Windows has no zombie processes.
func reapOrphans() (stop func()) { return func() {} }
