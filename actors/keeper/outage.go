package keeper

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// outage tracks a run of failed ledger calls.
type outage struct {
	cause  string          // cause of the last failure; empty after a successful call
	logged map[string]bool // causes already logged during this outage
}

// recordFailure records a failed call. isNew means that the cause is new in this outage.
func (o *outage) recordFailure(err error, within time.Duration) (cause string, isNew bool) {
	o.cause = causeOf(err, within)
	if o.logged[o.cause] {
		return o.cause, false
	}
	if o.logged == nil {
		o.logged = map[string]bool{}
	}
	o.logged[o.cause] = true
	return o.cause, true
}

func (o *outage) reset() { *o = outage{} }

// causeOf describes a failure with a text that is stable across retries: it omits the
// connection's local address.
func causeOf(err error, within time.Duration) string {
	var op *net.OpError
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("no response within %s", within)
	case errors.As(err, &op) && op.Addr != nil:
		return fmt.Sprintf("%s %s: %v", op.Op, op.Addr, op.Err)
	}
	return err.Error()
}

// recordLedgerFailure logs the cause of a failed call once per outage, and exposes it through
// Registry.LedgerError until a call succeeds.
func (k *Keeper) recordLedgerFailure(err error) {
	cause, isNew := k.outage.recordFailure(err, k.cfg.CallTimeout)
	k.registry.ledgerError.Store(&cause)
	if isNew {
		k.cfg.Log.Warn("ledger call failed", "err", cause)
	}
}

func (k *Keeper) recordLedgerSuccess() {
	if k.outage.cause != "" {
		k.outage.reset()
		k.registry.ledgerError.Store(nil)
	}
}

// LedgerError returns why this node's direct ledger calls are failing, or "" if they
// are not.
func (s *Registry) LedgerError() string {
	if cause := s.ledgerError.Load(); cause != nil {
		return *cause
	}
	return ""
}
