package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// The wire format of calls. A request consists of a topic, which selects the handler, then a zero byte
// and the payload. A reply consists of one of the status bytes below, then the payload or an error
// text. If a payload's format changes incompatibly, rename its topic.
const (
	callFeature = "call.v1=on" // gossiped with a node's settings, because 0.20.0 calls no node without it

	replyOK           byte = 0
	replyFailed       byte = 1
	replyUnknownTopic byte = 2
	replyUntrusted    byte = 3
)

// Size, time and concurrency limits of calls.
const (
	// maxReply is the largest reply of a Handler, in bytes.
	maxReply = gossip.MaxReply - 1
	// defaultCallTimeout bounds a CallAll whose context has no deadline.
	defaultCallTimeout = 10 * time.Second

	maxConcurrentCalls = 16 // concurrent CallAll calls; further ones wait
)

// The errors of a call that got no reply. After ErrNoAnswer and ErrUnreachable the node may still
// have carried out the request.
var (
	ErrNoAnswer     = errors.New("timed out waiting for a response")
	ErrUnreachable  = errors.New("unreachable")
	ErrOlderVersion = errors.New("runs an older version")
	ErrUntrusted    = errors.New("commands between nodes need gossip.secret_key")
	// ErrNodesUnknown is the error of the result for UnknownNodes.
	ErrNodesUnknown = errors.New("this node has not joined the ledger, so the list of nodes is unknown")
)

// UnknownNodes is the Result.Node of a placeholder result for nodes that cannot be listed.
const UnknownNodes = "(other nodes)"

// Handler handles a call from the named node. It may block until ctx ends, which happens when the caller
// gives up. Handlers run concurrently.
type Handler func(ctx context.Context, from string, payload []byte) ([]byte, error)

// JSONHandler returns the Handler of a topic whose request and reply are JSON.
func JSONHandler[Request, Reply any](serve func(context.Context, Request) (Reply, error)) Handler {
	return func(ctx context.Context, _ string, payload []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(payload, &request); err != nil {
			return nil, fmt.Errorf("invalid request: %w", err)
		}
		reply, err := serve(ctx, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// CallFunc is the type of CallAll.
type CallFunc func(ctx context.Context, topic string, payload []byte) []Result

// Within calls all nodes, and waits no longer than timeout.
func (callAll CallFunc) Within(ctx context.Context, timeout time.Duration, topic string, payload []byte) []Result {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return callAll(ctx, topic, payload)
}

// JSON is like Within for a topic with a JSONHandler. The request must consist of plain values.
func (callAll CallFunc) JSON(ctx context.Context, timeout time.Duration, topic string, request any) []Result {
	payload, _ := json.Marshal(request) // encoding plain values cannot fail
	return callAll.Within(ctx, timeout, topic, payload)
}

// Result is one node's result of a CallAll.
type Result struct {
	Node    string         // proxy.instance_id
	Process limits.Process // a node that was restarted may be listed twice for a while
	Self    bool
	Reply   []byte
	Err     error // one of the errors above, or the handler's (from another node, only its text)

	via limits.Process // if set, another process of the callee's node, which forwards the call
}

// Decode parses the reply as JSON, or returns the error of the call.
func (r Result) Decode(into any) error {
	if r.Err != nil {
		return r.Err
	}
	return json.Unmarshal(r.Reply, into)
}

// compareResults orders results by name, with the placeholder for UnknownNodes last.
func compareResults(a, b Result) int {
	switch {
	case a.Node == UnknownNodes:
		return 1
	case b.Node == UnknownNodes:
		return -1
	}
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Process, b.Process))
}

// Calls sends calls to the fleet's processes, and handles incoming calls.
type Calls struct {
	self    limits.Process
	trusted bool // only nodes of this fleet can send requests to the peer port
	callees func(context.Context) []Result
	links   func() *gossip.Links // nil before the node has joined
	overlap *overlap

	handlers      sync.Map      // maps each topic to its Handler
	publicTopics  sync.Map      // the set of topics that need no trusted caller
	callSemaphore chan struct{} // semaphore with one element for each CallAll in progress
}

// Handle registers h as the handler for a topic. Call it before Start. A node that calls a topic
// without a handler concludes that this node runs an older version.
func (c *Calls) Handle(topic string, h Handler) { c.handlers.Store(topic, h) }

// CallAll calls the handler of topic on all nodes at once, this one included, and returns one result for each,
// sorted by name. The callees are the gossip members and all nodes that may still hold slots. Nothing is
// retried. ctx bounds the wait, up to gossip.MaxCallTime; the payload may have up to gossip.MaxRequest bytes.
func (c *Calls) CallAll(ctx context.Context, topic string, payload []byte) []Result {
	return slices.SortedFunc(c.CallEach(ctx, topic, payload), compareResults)
}

// CallEach is like CallAll, but yields each result as it arrives. Ending the loop cancels the other calls.
func (c *Calls) CallEach(ctx context.Context, topic string, payload []byte) iter.Seq[Result] {
	return func(yield func(Result) bool) { c.callEach(ctx, topic, payload, yield) }
}

// CallAgain calls the one node from which an earlier result has come.
func (c *Calls) CallAgain(ctx context.Context, node Result, topic string, payload []byte) ([]byte, error) {
	node.Reply, node.Err = nil, nil
	c.callOne(ctx, &node, topic, payload)
	return node.Reply, node.Err
}

func (c *Calls) callEach(ctx context.Context, topic string, payload []byte, yield func(Result) bool) {
	deadline, bounded := ctx.Deadline()
	if !bounded {
		deadline = time.Now().Add(defaultCallTimeout)
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	release := func() {}
	select {
	case c.callSemaphore <- struct{}{}:
		release = func() { <-c.callSemaphore }
	case <-ctx.Done():
	}
	results := c.callees(ctx)                // never empty: it includes this node
	done := make(chan *Result, len(results)) // nil for a process that has left
	var ended atomic.Int64
	for i := range results {
		calls.Go(func() {
			r := &results[i]
			c.callOne(ctx, r, topic, payload)
			if c.hasLeft(ctx, r) {
				r = nil
			}
			if ended.Add(1) == int64(len(results)) {
				release() // release the semaphore here, so that a slow consumer does not delay other calls
			}
			done <- r
		})
	}
	for range results {
		if r := <-done; r != nil && !yield(*r) {
			return
		}
	}
}

// hasLeft reports whether a call has failed because the previous process of an upgrade has ended meanwhile. That
// happens whenever its last client leaves, so the call must have the result that it would have had a moment later.
func (c *Calls) hasLeft(ctx context.Context, r *Result) bool {
	sharesNode := r.via != "" || !r.Self && r.Node == c.self.Name()
	if r.Err == nil || !sharesNode || ctx.Err() != nil {
		return false
	}
	return !slices.ContainsFunc(c.callees(ctx), func(callee Result) bool {
		return callee.Process == r.Process || callee.Node == UnknownNodes
	})
}

func (c *Calls) callOne(ctx context.Context, r *Result, topic string, payload []byte) {
	switch {
	case r.Err != nil:
	case ctx.Err() != nil:
		r.Err = ErrNoAnswer
	case r.Self:
		r.Reply, r.Err = c.handle(ctx, c.self, topic, payload)
	case r.via != "":
		r.Reply, r.Err = c.callThrough(ctx, r.via, r.Process, topic, payload)
	default:
		r.Reply, r.Err = c.call(ctx, r.Process, topic, payload)
	}
}

// Failures describes the results that have no reply, as "node-2: unreachable; ...".
// It returns "" if all nodes replied.
func Failures(results []Result) string {
	var parts []string
	for _, r := range results {
		if r.Err != nil {
			parts = append(parts, r.Node+": "+r.Err.Error())
		}
	}
	return strings.Join(parts, "; ")
}

func (c *Calls) handle(ctx context.Context, from limits.Process, topic string, payload []byte) ([]byte, error) {
	h, ok := c.handlers.Load(topic)
	if !ok {
		return nil, ErrOlderVersion
	}
	reply, err := h.(Handler)(ctx, from.Name(), payload)
	if len(reply) > maxReply {
		return nil, fmt.Errorf("the reply has %d bytes, the limit is %d", len(reply), maxReply)
	}
	return reply, err
}

func (c *Calls) call(ctx context.Context, to limits.Process, topic string, payload []byte) ([]byte, error) {
	var (
		request = append([]byte(topic+"\x00"), payload...)
		reply   []byte
		err     error
	)
	switch s, gateway, l := c.overlap.find(to), c.overlap.gateway.Load(), c.links(); {
	case s != nil:
		err = s.Link.Call(ctx, kindCall, request, &reply)
	case !c.trusted && !c.hasPublicTopic(request):
		return nil, ErrUntrusted
	case l == nil && gateway.lastGossipState() != nil:
		reply, err = gateway.callPeer(ctx, to, request)
	case l == nil:
		return nil, ErrUnreachable
	default:
		reply, err = l.Call(ctx, string(to), request)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, ErrNoAnswer
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return decodeReply(reply)
}

// topicSibling asks a process to forward a call to a sibling. After an upgrade a node has several
// processes, and other nodes can reach only the one that owns the peer ports. The payload is the
// sibling's name, a zero byte and the original request. The sibling's reply is returned unchanged.
const topicSibling = "sibling.v1"

// callThrough calls one process of a node through the process that has the node's peer ports.
func (c *Calls) callThrough(ctx context.Context, via, to limits.Process, topic string, payload []byte) ([]byte, error) {
	reply, err := c.call(ctx, via, topicSibling, append([]byte(string(to)+"\x00"+topic+"\x00"), payload...))
	switch {
	case err == nil:
		return decodeReply(reply)
	case errors.Is(err, ErrUntrusted):
		return nil, err
	}
	// This error is about the forwarding process, not the callee. Include only its text, so that
	// errors.Is cannot make the callee look like an older version.
	return nil, fmt.Errorf("%w: a second process of this node may still hold slots (%s)", ErrUnreachable, err.Error())
}

func (c *Calls) forwardToSibling(ctx context.Context, _ string, payload []byte) (reply []byte, err error) {
	to, request, _ := bytes.Cut(payload, []byte{0})
	s := c.overlap.find(limits.Process(to))
	if s == nil {
		return nil, errors.New("it is not part of an upgrade in progress")
	}
	err = s.Link.Call(ctx, kindCall, request, &reply)
	return reply, err
}

func decodeReply(reply []byte) ([]byte, error) {
	if len(reply) == 0 {
		return nil, fmt.Errorf("%w: empty reply", ErrUnreachable)
	}
	switch reply[0] {
	case replyOK:
		return reply[1:], nil
	case replyUnknownTopic:
		return nil, ErrOlderVersion
	case replyUntrusted:
		return nil, ErrUntrusted
	}
	return nil, errors.New(string(reply[1:]))
}

// serveCall serves the call of another node.
func (c *Calls) serveCall(ctx context.Context, from string, request []byte) []byte {
	if !c.trusted && !c.hasPublicTopic(request) {
		return []byte{replyUntrusted}
	}
	return c.serveTrustedCall(ctx, from, request)
}

func (c *Calls) serveTrustedCall(ctx context.Context, from string, request []byte) []byte {
	topic, payload, _ := bytes.Cut(request, []byte{0})
	reply, err := c.handle(ctx, limits.Process(from), string(topic), payload)
	switch {
	case errors.Is(err, ErrOlderVersion):
		return []byte{replyUnknownTopic}
	case err != nil:
		return append([]byte{replyFailed}, err.Error()...)
	}
	return append([]byte{replyOK}, reply...)
}

// trustsPeers reports whether only fleet members can send requests to the peer port. Calls require
// that, because they expose statements and close connections.
func trustsPeers(c configs.Gossip) bool {
	return c.SecretKey != "" || net.ParseIP(c.BindAddr).IsLoopback()
}
