package main

import (
	"fmt"
	"syscall"
	"time"
)

// setTimerSlack lets Linux delay the timers of this process and its later children by up to d. An active
// Go process polls its scheduler every 20 µs, which is costly when dozens of them share two cores.
func setTimerSlack(d time.Duration) error {
	if d == 0 {
		return nil
	}
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(d), 0); errno != 0 {
		return fmt.Errorf("--timer-slack needs a build with CGO_ENABLED=0: %w", errno)
	}
	return nil
}
