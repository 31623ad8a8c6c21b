package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// vacateKey is the gossip key for vacate requests, which ask other nodes to close idle connections. They are used
// only to and from nodes before 0.8.0; package vacate replaces them with calls. The other gossip keys include bucket
// names, but no bucket can have this name.
const vacateKey = "/let-go"

// vacateGossip is the value that a node publishes under vacateKey. It carries the node's own requests,
// and acknowledges the requests of other nodes. A request waits only for nodes that have published such
// a value.
type vacateGossip struct {
	Asked []vacateRequest           `json:"asked,omitempty"` // this node's requests, newest last
	Done  map[limits.Process]uint64 `json:"done,omitempty"`  // number of each node's last completed request
	// Calls means that the node sends and accepts vacate requests as calls (package vacate). Two such nodes ignore
	// each other's gossiped requests.
	Calls bool `json:"calls,omitempty"`
}

// Vacancy selects the idle connections to close. To select by database, set Address and Database. To
// select by login, set LoginAt and Login. Both Address and LoginAt hold the server's address. They are
// separate fields so that nodes before 0.6.0, which know only Address, ignore a request by login.
type Vacancy struct {
	Address  string `json:"address"`
	Database string `json:"database,omitempty"` // empty for all databases
	LoginAt  string `json:"login_at,omitempty"`
	Login    string `json:"login,omitempty"`
}

// vacateRequest asks all nodes to close some idle connections.
type vacateRequest struct {
	N uint64 `json:"n"`
	Vacancy
	at time.Time
}

// When a node adds a vacate request, it drops those older than vacateRequestTTL. Its gossip value
// holds at most maxVacateRequests requests, and acknowledgements for at most maxVacateAcks nodes.
const (
	vacateRequestTTL  = 10 * time.Second
	maxVacateRequests = 4
	maxVacateAcks     = 8
)

// vacateTimeout bounds the wait for other nodes.
const vacateTimeout = 2 * time.Second

// vacateRequests tracks the requests between this node and the others.
type vacateRequests struct {
	mu           sync.Mutex
	local        vacateGossip
	last         uint64
	acknowledged []limits.Process // keys of local.Done, oldest first
	others       map[limits.Process]vacateGossip
	changed      chan struct{} // closed and replaced whenever another node's gossip value changes
}

func newVacateRequests() *vacateRequests {
	return &vacateRequests{others: map[limits.Process]vacateGossip{}, local: vacateGossip{Done: map[limits.Process]uint64{}}, changed: make(chan struct{})}
}

// add adds a request of this node and returns its number.
func (l *vacateRequests) add(v Vacancy, now time.Time) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last++
	l.local.Asked = slices.DeleteFunc(l.local.Asked, func(a vacateRequest) bool { return now.Sub(a.at) > vacateRequestTTL })
	l.local.Asked = append(l.local.Asked, vacateRequest{l.last, v, now})
	l.local.Asked = l.local.Asked[max(0, len(l.local.Asked)-maxVacateRequests):]
	return l.last
}

// receive processes another node's update, and returns its new requests.
func (l *vacateRequests) receive(from limits.Process, value []byte) []vacateRequest {
	var n vacateGossip
	if json.Unmarshal(value, &n) != nil {
		return nil // ignore the value, which may be in a later version's format
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.others[from]
	l.others[from] = n
	close(l.changed)
	l.changed = make(chan struct{})
	if n.Calls {
		return nil
	}
	had := uint64(0)
	if k := len(known.Asked); k > 0 {
		had = known.Asked[k-1].N
	}
	return slices.DeleteFunc(slices.Clone(n.Asked), func(a vacateRequest) bool { return a.N <= had })
}

// markDone records that another node's request was completed.
func (l *vacateRequests) markDone(from limits.Process, n uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.local.Done[from] = max(l.local.Done[from], n)
	l.acknowledged = append(slices.DeleteFunc(l.acknowledged, func(p limits.Process) bool { return p == from }), from)
	if len(l.acknowledged) > maxVacateAcks {
		delete(l.local.Done, l.acknowledged[0])
		l.acknowledged = l.acknowledged[1:]
	}
}

// pending reports whether any live node that relies on gossiped requests has yet to complete this process's request
// number n. The returned channel is closed at the next update.
func (l *vacateRequests) pending(self limits.Process, alive []limits.Process, n uint64) (more bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range alive {
		if news, takesPart := l.others[p]; takesPart && !news.Calls && news.Done[self] < n {
			return true, l.changed
		}
	}
	return false, l.changed
}

// usesCalls reports whether a process has announced that it accepts vacate requests as calls. known is false if it
// has published nothing yet.
func (l *vacateRequests) usesCalls(p limits.Process) (uses, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	news, known := l.others[p]
	return news.Calls, known
}

// forget drops the state of departed nodes.
func (l *vacateRequests) forget(alive []limits.Process) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.others, func(p limits.Process, _ vacateGossip) bool { return !slices.Contains(alive, p) })
}

// encode returns this node's gossip value, dropping the oldest entries if it is too long.
func (l *vacateRequests) encode() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		b, err := json.Marshal(l.local)
		switch {
		case err != nil:
			return []byte("{}") // unreachable
		case len(b)+len(vacateKey) <= gossip.MaxEntry:
			return b
		case len(l.local.Asked) > 1:
			l.local.Asked = l.local.Asked[1:]
		case len(l.acknowledged) > 0:
			delete(l.local.Done, l.acknowledged[0])
			l.acknowledged = l.acknowledged[1:]
		default:
			l.local.Asked = nil
		}
	}
}

func (f *Fleet) publishVacateRequests() {
	g := f.gossip.Load()
	if g == nil {
		return
	}
	if err := g.Publish(vacateKey, f.vacating.encode()); err != nil {
		f.log.Warn("failed to ask peers to close their connections to a database", "err", err)
	}
}

// vacateFor carries out the new requests of another node.
func (f *Fleet) vacateFor(ctx context.Context, from limits.Process, value []byte) {
	asked := f.vacating.receive(from, value)
	if len(asked) == 0 {
		return
	}
	f.background.Go(func() {
		for _, a := range asked {
			if ctx.Err() != nil {
				return
			}
			f.vacateLocal(a.Vacancy)
			f.vacateSiblings(a.Vacancy)
			f.vacating.markDone(from, a.N)
		}
		f.publishVacateRequests()
	})
}

// VacatingNodes is how many other nodes have announced that they close connections on request.
func (f *Fleet) VacatingNodes() int {
	f.vacating.mu.Lock()
	defer f.vacating.mu.Unlock()
	return len(f.vacating.others)
}
