// Package vacate makes all processes of a fleet close their connections to a database, or those of a login, while a
// client's request changes that database or login.
//
// The announcing process reports the start and the end of the request. The start gives each receiver a lease, which
// the announcer renews by repeating it. A receiver that misses the end, or whose announcer dies, resumes pooling when
// the lease expires. A receiver that misses the start still closes its connections at the end.
package vacate

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

// Topic is the topic of the calls. They need no gossip.secret_key: they reveal nothing, and interrupt no client.
const Topic = "vacate.v1"

const (
	// CloseTimeout bounds the wait for one process's connections to close.
	CloseTimeout = 2 * time.Second
	// confirmTimeout bounds the wait for other processes, which may need all of CloseTimeout.
	confirmTimeout = CloseTimeout + 500*time.Millisecond

	renewInterval = time.Second
	leaseTime     = 5 * time.Second
	// maxName exceeds the length of any database or login name, in bytes.
	maxName = 1024
)

// Target selects the connections of a login or, if Login is empty, those to a database.
type Target struct {
	// Bucket names the server. A receiver uses its own address of that bucket.
	Bucket string `json:"bucket"`
	// Address is the announcer's address of the server, for receivers whose bucket has another id.
	Address  string `json:"address"`
	Database string `json:"database,omitempty"` // empty for all databases
	Login    string `json:"login,omitempty"`
	// Reuse lets busy connections be reused briefly while the request runs (bucket.Vacate.Reuse).
	Reuse bool `json:"reuse,omitempty"`
}

// The states of an item.
const (
	stateRunning = "running"
	stateEnded   = "ended"
	stateTimed   = "timed" // not tied to a client's request; the bucket closes connections for a fixed period
)

// item is the latest state of one announcement.
type item struct {
	ID    uint64 `json:"id"`
	State string `json:"state"`
	Target
}

type message struct {
	Items []item `json:"items"`
	// Sibling is true if the sender is another process of this node, after an upgrade. The process that is connected
	// to other nodes forwards items between those nodes and its siblings.
	Sibling bool `json:"sibling,omitempty"`
}

type reply struct {
	Unfinished []uint64 `json:"unfinished,omitempty"` // the items that were not carried out
}

// Pool closes this process's idle connections that match t, and keeps closing released ones until ended is
// closed, or for a fixed period if ended is nil. Pool does not block. The returned function waits up to
// CloseTimeout for the server to acknowledge the closes, and reports whether the buckets accepted the request. So
// a hung server does not count as a failure.
type Pool func(t Target, ended <-chan struct{}) (await func() bool)

// Network is implemented by fleet.VacateNetwork.
type Network interface {
	Recipients() []fleet.Recipient
	Call(ctx context.Context, to limits.Process, topic string, payload []byte) ([]byte, error)
	Unreachable(ctx context.Context) (nodes []string)
}

// Relay sends and receives the announcements of one process.
type Relay struct {
	network Network
	pool    Pool
	log     *slog.Logger
	tasks   *tasks
	outbox  outbox
	leases  leases
}

// New returns a Relay, which must be closed.
func New(network Network, pool Pool, log *slog.Logger) *Relay {
	t := newTasks()
	return &Relay{
		network: network, pool: pool, log: log, tasks: t,
		outbox: outbox{network: network, log: log, tasks: t, lanes: map[laneKey]lane{}},
		leases: leases{pool: pool, byID: map[uint64]*lease{}},
	}
}

// Close stops all deliveries, and ends the leases of other processes.
func (r *Relay) Close() {
	r.tasks.stop()
	r.leases.endAll()
}

// Vacate closes t's idle connections in all processes, and released ones until ended is closed. If
// ended is nil, a fixed period applies. Vacate waits for a bounded time. Its error names the nodes
// that have not confirmed; the delivery to them continues.
func (r *Relay) Vacate(t Target, ended <-chan struct{}) error {
	if len(t.Database)+len(t.Login) > maxName {
		return nil
	}
	it := item{ID: rand.Uint64(), State: stateRunning, Target: t} //nolint:gosec // the id is no secret
	if ended == nil {
		it.State = stateTimed
	}
	closed, sent := r.pool(t, ended), r.outbox.send(it, r.network.Recipients())
	if ended != nil {
		r.tasks.start(func() { r.renew(it, ended) })
	}
	late := r.await(t, closed, sent)
	if ended == nil { // ask the ledger only for a console command, so that a client's request is not delayed
		late = append(late, r.network.Unreachable(r.tasks.ctx)...)
	}
	if len(late) == 0 {
		return nil
	}
	slices.Sort(late)
	return fmt.Errorf("no confirmation from %s", strings.Join(slices.Compact(late), ", "))
}

// renew keeps the leases of a running request alive, and then reports its end.
func (r *Relay) renew(it item, ended <-chan struct{}) {
	ticker := time.NewTicker(renewInterval)
	defer ticker.Stop()
	for it.State == stateRunning {
		select {
		case <-r.tasks.ctx.Done():
			return
		case <-ended:
			it.State = stateEnded
		case <-ticker.C:
		}
		r.outbox.send(it, r.network.Recipients())
	}
}

// await waits for this process and for the recipients. It returns those that have not confirmed.
func (r *Relay) await(t Target, closed func() bool, sent []receipt) (late []string) {
	ctx, cancel := context.WithTimeout(r.tasks.ctx, confirmTimeout)
	defer cancel()
	closedHere := closed()
	for _, s := range sent {
		if s.await(ctx) != nil {
			late = append(late, s.to.Process.Name())
		}
	}
	if len(late) > 0 {
		r.log.Warn("timed out waiting for peers to close their connections to a database", "database", t.Database, "user", t.Login, "nodes", late)
	}
	if !closedHere {
		late = append(late, "this node")
	}
	return late
}

// Receive handles Topic. It returns when the idle connections are closed.
func (r *Relay) Receive(_ context.Context, m message) (reply, error) {
	if len(m.Items) > maxBatch {
		return reply{}, fmt.Errorf("%d requests to close connections in one call, the limit is %d", len(m.Items), maxBatch)
	}
	onward := slices.DeleteFunc(r.network.Recipients(), func(to fleet.Recipient) bool { return to.Sibling == m.Sibling })
	var (
		all    sync.WaitGroup
		mu     sync.Mutex
		result reply
	)
	for _, it := range m.Items {
		closed, sent := r.leases.apply(it), r.outbox.send(it, onward)
		if closed == nil {
			continue
		}
		all.Go(func() {
			if len(r.await(it.Target, closed, sent)) > 0 {
				mu.Lock()
				defer mu.Unlock()
				result.Unfinished = append(result.Unfinished, it.ID)
			}
		})
	}
	all.Wait()
	return result, nil
}

// tasks owns the goroutines of a Relay.
type tasks struct {
	ctx     context.Context // ends at stop
	cancel  context.CancelFunc
	mu      sync.Mutex // keeps start from racing with stop
	running sync.WaitGroup
}

func newTasks() *tasks {
	t := new(tasks)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// start runs f, unless stop was called.
func (t *tasks) start(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() == nil {
		t.running.Go(f)
	}
}

func (t *tasks) stop() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}
