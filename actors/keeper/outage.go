package keeper

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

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
	cause := causeOf(err, k.cfg.CallTimeout)
	k.registry.ledgerError.Store(&cause)
	if !k.loggedCauses[cause] {
		k.loggedCauses[cause] = true
		k.cfg.Log.Warn("ledger call failed", "err", cause)
	}
}

func (k *Keeper) recordLedgerSuccess() {
	clear(k.loggedCauses)
	k.registry.ledgerError.Store(nil)
}

// LedgerError returns why this node's direct ledger calls are failing, or "" if they
// are not.
func (s *Registry) LedgerError() string {
	if cause := s.ledgerError.Load(); cause != nil {
		return *cause
	}
	return ""
}
