package actor

import (
	"errors"
	"fmt"
	"runtime/debug"
)

var (
	// ErrFull reports that the mailbox had no room; the message was not accepted.
	ErrFull = errors.New("actor: mailbox full")
	// ErrStopped reports that the actor is stopping or has stopped; the message was
	// not accepted, or Inspect got no result.
	ErrStopped = errors.New("actor: stopped")
	// ErrNotInspectable reports that the actor is not an Inspector.
	ErrNotInspectable = errors.New("actor: not inspectable")
)

// errGoexit is the value of a PanicError made for runtime.Goexit.
var errGoexit = errors.New("runtime.Goexit called in an actor")

// PanicError is the stop or restart reason of an actor that panicked.
type PanicError struct {
	Value any    // the argument of panic
	Stack []byte // stack of the panicking goroutine, as text
}

// Error returns the panic value without the stack, which may be long.
func (e *PanicError) Error() string { return fmt.Sprintf("actor: panic: %v", e.Value) }

// Unwrap returns the panic value if it was an error, such as a runtime.Error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// newPanicError wraps a value that recover returned. It must run in the deferred call, while the stack
// still shows the origin of the panic.
func newPanicError(v any) *PanicError {
	if v == nil {
		v = errGoexit
	}
	return &PanicError{Value: v, Stack: debug.Stack()}
}

// catchPanic calls f and returns its panic, if any.
func catchPanic(f func()) (p *PanicError) {
	defer func() {
		if v := recover(); v != nil {
			p = newPanicError(v)
		}
	}()
	f()
	return nil
}
