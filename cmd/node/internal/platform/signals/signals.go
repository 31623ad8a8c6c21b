// Package signals handles signals that may arrive while the process executes a new binary.
package signals

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// underWay is longer than a thread takes to deliver a signal that it has received.
const underWay = 20 * time.Millisecond

// Await records terminating signals. came reports whether one has arrived, and restores their
// default action where the kernel allows it: a binary that is executed next would not know of a
// signal that this one has caught.
func Await(signals ...syscall.Signal) (came func() (bool, error)) {
	c := make(chan os.Signal, 1)
	for _, s := range signals {
		signal.Notify(c, s)
	}
	return func() (bool, error) {
		defer signal.Stop(c)
		err := restore(signals...)
		<-time.After(underWay)
		return len(c) > 0, err
	}
}
