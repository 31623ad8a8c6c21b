package handover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
)

// ErrClosed means that the other process has exited or closed the link.
var ErrClosed = errors.New("the other process has ended")

// handler handles a call or a notification whose request is still encoded.
type handler = func(ctx context.Context, request json.RawMessage) (reply any, err error)

// Link connects the old and the new process of an upgrade. Either side can call a handler of the other,
// or ask it to perform a step of the upgrade. The other side receives steps in order, with Await.
//
// A link runs no handler before Serve, so that the other process never reaches one that is still being set up.
type Link struct {
	conn     io.ReadWriteCloser
	ctx      context.Context // canceled when the link ends
	cancel   context.CancelFunc
	out      chan frame
	steps    chan frame
	handlers sync.Map // maps each kind of message to its handler
	workers  sync.WaitGroup

	serving   chan struct{} // closed by Serve
	serveOnce sync.Once

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan frame
}

// frame is one JSON value on the link.
type frame struct {
	ID    uint64          `json:"id,omitempty"`   // 0 if no reply is expected
	Kind  string          `json:"kind,omitempty"` // empty in a reply; ID then identifies the request
	Step  bool            `json:"step,omitempty"`
	Body  json.RawMessage `json:"body,omitempty"`
	Error string          `json:"error,omitempty"`

	written chan struct{} // if not nil, it is closed when the frame has been written
}

// queueCapacity is the capacity of the queues of outgoing frames and of incoming steps.
const queueCapacity = 256

// NewLink returns a link that owns conn.
func NewLink(conn io.ReadWriteCloser) *Link {
	l := &Link{
		conn: conn, out: make(chan frame, queueCapacity), steps: make(chan frame, queueCapacity),
		serving: make(chan struct{}), pending: map[uint64]chan frame{},
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.workers.Go(l.read)
	l.workers.Go(l.write)
	return l
}

// Done is closed when the link has ended.
func (l *Link) Done() <-chan struct{} { return l.ctx.Done() }

// Ended reports whether Done is closed.
func (l *Link) Ended() bool { return l.ctx.Err() != nil }

// AfterEnd is like context.AfterFunc, for the end of the link.
func (l *Link) AfterEnd(f func()) (stop func() bool) { return context.AfterFunc(l.ctx, f) }

// Close ends the link, and waits for running handlers.
func (l *Link) Close() {
	l.cancel()
	_ = l.conn.Close()
	l.workers.Wait()
}

// Handle sets the handler for a kind of call or notification. Handlers run concurrently.
func Handle[Request any](l *Link, kind string, h func(context.Context, Request) (any, error)) {
	l.handlers.Store(kind, func(ctx context.Context, body json.RawMessage) (any, error) {
		var r Request
		if err := json.Unmarshal(body, &r); err != nil {
			return nil, err
		}
		return h(ctx, r)
	})
}

// Serve begins to run the handlers. Until then, the other process's calls wait, and its notifications are dropped.
// Steps, and the calls of this process, do not depend on it.
func (l *Link) Serve() { l.serveOnce.Do(func() { close(l.serving) }) }

// Notify sends a message without waiting. It is dropped if the other process does not serve yet, or does not keep up.
func (l *Link) Notify(kind string, message any) {
	if body, err := json.Marshal(message); err == nil {
		select {
		case l.out <- frame{Kind: kind, Body: body}:
		default:
		}
	}
}

// Call runs a handler of the other process, and decodes its result into reply unless that is nil.
func (l *Link) Call(ctx context.Context, kind string, request, reply any) error {
	return l.exchange(ctx, frame{Kind: kind}, request, reply)
}

// Step asks the other process to perform a step of the upgrade, and waits until it is done.
func (l *Link) Step(ctx context.Context, step string, request any) error {
	return l.exchange(ctx, frame{Kind: step, Step: true}, request, nil)
}

// Await waits until the other process calls Step for the named step, and refuses any other step
// meanwhile. It decodes the step's data into request, which may be nil. The caller performs the step,
// and then calls done to send the result back.
func (l *Link) Await(ctx context.Context, step string, request any) (done func(error), err error) {
	for {
		f, err := l.receive(ctx, l.steps)
		if err != nil {
			return nil, err
		}
		if f.Kind != step {
			l.reply(f, nil, fmt.Errorf("unexpected step %q", f.Kind))
			continue
		}
		if err := decode(f.Body, request); err != nil {
			l.reply(f, nil, err)
			return nil, err
		}
		return func(err error) { l.reply(f, nil, err) }, nil
	}
}

func (l *Link) exchange(ctx context.Context, f frame, request, reply any) (err error) {
	if f.Body, err = json.Marshal(request); err != nil {
		return err
	}
	replies := make(chan frame, 1)
	l.mu.Lock()
	l.lastID++
	f.ID, l.pending[l.lastID] = l.lastID, replies
	l.mu.Unlock()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.pending, f.ID)
	}()
	select {
	case l.out <- f:
	case <-l.Done():
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	r, err := l.receive(ctx, replies)
	switch {
	case err != nil:
		return err
	case r.Error != "":
		return errors.New(r.Error)
	}
	return decode(r.Body, reply)
}

// receive returns the next frame of c. Frames that arrived before the link ended are still returned.
func (l *Link) receive(ctx context.Context, c <-chan frame) (frame, error) {
	select {
	case f := <-c:
		return f, nil
	case <-ctx.Done():
		return frame{}, context.Cause(ctx)
	case <-l.Done():
	}
	select {
	case f := <-c:
		return f, nil
	default:
		return frame{}, ErrClosed
	}
}

func decode(body json.RawMessage, into any) error {
	if into == nil {
		return nil
	}
	return json.Unmarshal(body, into)
}

// reply sends a reply and waits until it is written, so that the process may exit afterwards.
func (l *Link) reply(to frame, result any, err error) {
	if to.ID == 0 {
		return
	}
	f := frame{ID: to.ID, written: make(chan struct{})}
	if err == nil {
		f.Body, err = json.Marshal(result)
	}
	if err != nil {
		f.Error = err.Error()
	}
	select {
	case l.out <- f:
	case <-l.Done():
	}
	select {
	case <-f.written:
	case <-l.Done():
	}
}

// write sends the queued frames until the link ends. It ignores write errors, because ending the link
// here could lose frames that the other process has already sent. The reading goroutine ends the link
// after it has delivered those.
func (l *Link) write() {
	for e := json.NewEncoder(l.conn); ; {
		select {
		case f := <-l.out:
			_ = e.Encode(f)
			if f.written != nil {
				close(f.written)
			}
		case <-l.Done():
			return
		}
	}
}

func (l *Link) read() {
	defer l.cancel()
	for d := json.NewDecoder(l.conn); ; {
		var f frame
		if d.Decode(&f) != nil {
			return
		}
		to := l.steps
		switch {
		case f.Kind == "":
			l.mu.Lock()
			to = l.pending[f.ID]
			l.mu.Unlock()
		case !f.Step:
			l.workers.Go(func() { l.dispatch(f) })
			continue
		}
		select {
		case to <- f:
		default: // the caller is no longer waiting for this reply
		}
	}
}

// awaitServing reports whether f may be handled. For a call, it waits until Serve or the end of the link.
func (l *Link) awaitServing(f frame) bool {
	if f.ID != 0 {
		select {
		case <-l.serving:
		case <-l.Done():
		}
	}
	select {
	case <-l.serving:
		return true
	default:
		return false
	}
}

func (l *Link) dispatch(f frame) {
	if !l.awaitServing(f) {
		return
	}
	h, ok := l.handlers.Load(f.Kind)
	if !ok {
		l.reply(f, nil, fmt.Errorf("unknown call %q", f.Kind))
		return
	}
	result, err := h.(handler)(l.ctx, f.Body)
	l.reply(f, result, err)
}
