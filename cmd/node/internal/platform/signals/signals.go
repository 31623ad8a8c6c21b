// Package signals handles signals that may arrive while the process executes a new binary.
package signals

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// deliveryDelay is longer than a thread takes to deliver a signal that it has received.
const deliveryDelay = 20 * time.Millisecond

// Await starts recording terminating signals. The returned function reports whether one has
// arrived. It also restores their default action where the kernel allows it, because a signal that
// this process catches would be lost when it executes the next binary.
func Await(signals ...syscall.Signal) (came func() (bool, error)) {
	c := make(chan os.Signal, 1)
	for _, s := range signals {
		signal.Notify(c, s)
	}
	return func() (bool, error) {
		defer signal.Stop(c)
		err := restore(signals...)
		<-time.After(deliveryDelay)
		return len(c) > 0, err
	}
}
