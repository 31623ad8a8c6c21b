package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/sleep"
)

// AskOthers makes an attempt last at most askTimeout, and repeats it after askRetry.
const (
	askTimeout = 3 * time.Second
	askRetry   = 100 * time.Millisecond
)

// AskOthers is for a node that has just started, and needs a moment to find the others. It repeats a call until
// another node has sent a reply that is not empty or cannot send one, or until no node fails. It returns the results
// of the other nodes, or nil if ctx ends first.
func AskOthers(ctx context.Context, callAll CallFunc, topic string, payload []byte) []Result {
	responded := func(r Result) bool {
		return len(r.Reply) > 0 || errors.Is(r.Err, ErrOlderVersion) || errors.Is(r.Err, ErrUntrusted)
	}
	for {
		results := slices.DeleteFunc(callAll.Within(ctx, askTimeout, topic, payload), func(r Result) bool { return r.Self })
		if slices.ContainsFunc(results, responded) || !slices.ContainsFunc(results, func(r Result) bool { return r.Err != nil }) {
			return results
		}
		if !sleep.For(ctx, askRetry) {
			return nil
		}
	}
}
