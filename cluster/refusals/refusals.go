// Package refusals lets a starting node ask the other nodes what their reloads have refused (routing.RefusalTopic).
package refusals

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing"
)

const (
	// discoveryTime is how long a starting node looks for other nodes, if it knows of none.
	discoveryTime = 2 * time.Second
	// refusalTimeout is how long it waits for the nodes that it knows of. The ledger grants it no slot while one of them
	// is silent, so the wait delays no client. It is shorter than the chart's liveness probe allows.
	refusalTimeout = 20 * time.Second
	refusalRetry   = 100 * time.Millisecond
)

// Survey is one node's question to the others.
type Survey struct {
	Self    string
	CallAll fleet.CallFunc
	Live    func() []string // the nodes that gossip considers alive
	// Guarded means that redirects need a confirmation. Otherwise the node waits only for discoveryTime.
	Guarded bool
	Log     *slog.Logger

	replies  map[limits.Process][]byte
	answered map[string]bool // the other nodes that have replied, or never will
}

// Ask implements routing.Fleet.Ask.
func (s *Survey) Ask(ctx context.Context, request []byte) ([][]byte, error) {
	silent, err := s.run(ctx, request)
	if len(silent) > 0 && err == nil && s.Guarded {
		s.Log.Warn("starting without the refusals of nodes that do not respond", "nodes", strings.Join(silent, ", "))
	}
	var replies [][]byte
	for _, process := range slices.Sorted(maps.Keys(s.replies)) {
		replies = append(replies, s.replies[process])
	}
	return replies, err
}

// run returns the nodes that it has given up on. It fails if one of them is alive, and no node has answered. A node that
// only the ledger lists cannot stop the start, because this node may be the only one left to declare it dead.
func (s *Survey) run(ctx context.Context, request []byte) (silent []string, _ error) {
	s.replies, s.answered = map[limits.Process][]byte{}, map[string]bool{}
	began, limit := time.Now(), discoveryTime
	if s.Guarded {
		limit = refusalTimeout
	}
	for {
		silent, unknown := s.callOnce(ctx, request)
		if len(silent) == 0 && (!unknown || time.Since(began) >= discoveryTime) {
			return nil, nil
		}
		if time.Since(began) >= limit {
			return silent, s.giveUp(silent)
		}
		if !sleep.For(ctx, refusalRetry) {
			return nil, context.Cause(ctx)
		}
	}
}

// callOnce calls all nodes once, and returns those that are worth waiting for. unknown means that no node has answered, and
// that the list of nodes may be incomplete.
func (s *Survey) callOnce(ctx context.Context, request []byte) (silent []string, unknown bool) {
	for _, r := range s.CallAll.Within(ctx, discoveryTime, routing.RefusalTopic, request) {
		if r.Err == nil && !r.Self {
			s.replies[r.Process] = r.Reply
		}
		switch {
		case r.Node == fleet.UnknownNodes:
			unknown = true
		case r.Node == s.Self:
		case r.Err == nil, errors.Is(r.Err, fleet.ErrOlderVersion), errors.Is(r.Err, fleet.ErrUntrusted):
			s.answered[r.Node] = true
		default:
			silent = append(silent, r.Node)
		}
	}
	live := s.Live()
	silent = slices.DeleteFunc(silent, func(node string) bool { return s.answered[node] || len(s.answered) > 0 && !slices.Contains(live, node) })
	return slices.Compact(silent), unknown && len(s.answered) == 0
}

func (s *Survey) giveUp(silent []string) error {
	live := s.Live()
	i := slices.IndexFunc(silent, func(node string) bool { return slices.Contains(live, node) })
	if !s.Guarded || len(s.answered) > 0 || i < 0 {
		return nil
	}
	return fmt.Errorf("node %s is running but has not responded for %s, so this node cannot learn whether a reload has refused its files. "+
		"Check that node and its gossip.peer_port, and start again. To start without this check, turn off confirm_redirects and confirm_new_hosts", silent[i], refusalTimeout)
}
