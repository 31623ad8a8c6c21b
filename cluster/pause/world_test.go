package pause

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing/rules"
	"sluice.internal/sluice.git/tds"
)

// world is a fleet whose calls, Redis and disks are in memory. Nothing in it runs in the background.
type world struct {
	t             testing.TB
	nodes         []*testNode
	pauses, moves []byte // the values stored in Redis
	journal       []byte
	noRedis       bool
	journalFiles  map[*[]byte]*[]byte // by testNode.disk
	limit         int                 // if not 0, the limit of journals and pages
	written       int                 // bytes written to Redis and disks, or sent in replies
	calls         int                 // calls to all nodes so far
}

// testNode is one process.
type testNode struct {
	Pauses
	world    *world
	name     string
	sessions *session.Server
	disk     *[]byte
	handlers map[string]fleet.Handler
	err      error // the error that calls to this node return
	unlisted bool  // the fleet has excluded this node, so its slots have expired
	noStore  bool
	removed  string // the name whose removal is unconfirmed
}

var testBuckets = map[string]*session.Bucket{"old": {ID: "old", Server: "sql1"}, "new": {ID: "new", Server: "sql2"}, "third": {ID: "third", Server: "sql3"}}

// start starts a node that routes everything to the bucket "old".
func (w *world) start(name string) *testNode {
	return w.startOn(name, new([]byte), everythingOn("old"))
}

func everythingOn(bucket string) func(*tds.Login7) string {
	return func(*tds.Login7) string { return bucket }
}

func (w *world) startOn(name string, disk *[]byte, route func(*tds.Login7) string) *testNode {
	n := &testNode{world: w, name: name, sessions: &session.Server{}, disk: disk, handlers: map[string]fleet.Handler{}}
	n.setRoute(route)
	w.nodes = append(w.nodes, n)
	if w.journalFiles == nil {
		w.journalFiles = map[*[]byte]*[]byte{}
	}
	if w.journalFiles[disk] == nil {
		w.journalFiles[disk] = new([]byte)
	}
	if err := n.Attach(Options{
		MovesJournal: storedValue{n, &w.journal}, CopyJournal: memoryFile{w, w.journalFiles[disk]}, journalLimit: w.limit, pageLimit: w.limit,
		Sessions: n.sessions, Fleet: n, Store: storedValue{n, &w.pauses}, MovesStore: storedValue{n, &w.moves}, Copy: memoryFile{w, disk},
		Log: slog.New(slog.DiscardHandler), Vacate: func(string) {}, KeepVacant: func(string) {},
		FindDatabase: func(name string) (bool, string) { return strings.HasPrefix(name, "app"), "app1" },
		Explain:      func(session.Client) (rules.RoutedBy, string) { return rules.ByDatabaseList, n.removed },
		FindUser:     func(name string) (bool, string) { return name != "reprots", "reports" },
	}); err != nil {
		w.t.Fatal(err)
	}
	return n
}

func (n *testNode) stop() {
	n.world.nodes = slices.DeleteFunc(n.world.nodes, func(o *testNode) bool { return o == n })
}

func (n *testNode) setRoute(route func(*tds.Login7) string) {
	n.sessions.Routing.Store(&session.Routing{Route: route, Buckets: testBuckets})
}

func (n *testNode) routeTo(bucket string) *testNode {
	n.setRoute(everythingOn(bucket))
	return n
}

func (n *testNode) polled() *testNode {
	_ = n.poll(n.world.t.Context()) // NotReadyReason reports the error
	return n
}

// writesTo returns the bucket on which a request in a database would run now, "" if it would not.
func (n *testNode) writesTo(database string) string {
	who := session.Client{Database: database}
	if n.sessions.HoldOf(who) != "" {
		return ""
	}
	return n.sessions.BucketOf(who)
}

func (n *testNode) Alone() bool                          { return false }
func (n *testNode) Serving() bool                        { return true } // always true, as in a process that resumes after a freeze
func (n *testNode) Lapsed() bool                         { return n.unlisted }
func (n *testNode) Handle(topic string, h fleet.Handler) { n.handlers[topic] = h }

func (n *testNode) CallAll(ctx context.Context, topic string, payload []byte) (all []fleet.Result) {
	n.world.calls++
	for _, to := range n.world.nodes {
		r := fleet.Result{Node: to.name, Process: limits.Process(to.name), Self: to == n}
		switch {
		case to != n && to.unlisted:
			continue
		case to != n && to.err != nil:
			r.Err = to.err
		case to.handlers[topic] == nil:
			r.Err = fleet.ErrOlderVersion
		default:
			r.Reply, r.Err = to.handlers[topic](ctx, n.name, payload)
		}
		n.world.written += len(r.Reply)
		all = append(all, r)
	}
	return all
}

// storedValue is one node's access to a simulated Redis key.
type storedValue struct {
	from  *testNode
	value *[]byte
}

func (r storedValue) Load(context.Context) ([]byte, error) {
	if r.from.noStore || r.from.world.noRedis {
		return nil, errors.New("no Redis")
	}
	return *r.value, nil
}

func (r storedValue) Swap(_ context.Context, old, next []byte) (bool, error) {
	same := bytes.Equal(old, *r.value)
	if same {
		*r.value = next
		r.from.world.written += len(next)
	}
	return same, nil
}

type memoryFile struct {
	world *world
	value *[]byte
}

func (f memoryFile) Load(context.Context) ([]byte, error) { return *f.value, nil }

func (f memoryFile) Swap(_ context.Context, _, next []byte) (bool, error) {
	*f.value = next
	f.world.written += len(next)
	return true, nil
}

func database(name string) session.Pause {
	return session.Pause{Kind: session.PauseDatabase, Name: name}
}

var app1 = database("app1")

func (n *testNode) pause(p session.Pause) error {
	return n.Pause(n.world.t.Context(), Command{Names: []session.Pause{p}, By: "ops"})[0].Err
}

func (n *testNode) forcePause(p session.Pause) error {
	return n.Pause(n.world.t.Context(), Command{Names: []session.Pause{p}, Force: true})[0].Err
}

// resumeOne is a RESUME of one name.
type resumeOne struct {
	session.Pause
	By, To string
	Force  bool
}

func (n *testNode) resumeAs(o resumeOne) error {
	return n.Resume(n.world.t.Context(), ResumeCommand{Names: []session.Pause{o.Pause}, By: o.By, To: o.To, Force: o.Force})[0].Err
}

func (n *testNode) resume(force bool) error {
	return n.resumeAs(resumeOne{Pause: database("APP1 "), By: "ops", Force: force})
}

// move moves app1 to a bucket on the given nodes.
func (w *world) move(bucket string, nodes ...*testNode) {
	w.t.Helper()
	wantError(w.t, nodes[0].pause(app1), "")
	for _, n := range nodes {
		n.routeTo(bucket)
	}
	wantError(w.t, nodes[0].resume(false), "")
}

func wantError(t testing.TB, err error, words string) {
	t.Helper()
	if (err == nil) != (words == "") || err != nil && !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want %q", err, words)
	}
}

func wantPaused(t *testing.T, count int, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		if got := n.List(); len(got) != count {
			t.Fatalf("%s has %d pauses, want %d: %v", n.name, len(got), count, got)
		}
	}
}

// wantWrites checks where app1's requests run; "" means that they wait.
func wantWrites(t *testing.T, bucket string, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		if got := n.writesTo("app1"); got != bucket {
			t.Fatalf("%s writes to %q, want %q: %v, %s", n.name, got, bucket, n.List(), n.NotReadyReason())
		}
	}
}
