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

// Await starts to catch the given termination signals. Call the returned function just before
// executing another binary; it reports whether one of the signals has arrived.
//
// That function also restores the signals' default action, where the kernel allows it. A later signal
// then terminates the process, instead of being caught and lost in the exec.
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
