package fleet

import (
	"bytes"
	"context"

	"sluice.internal/sluice.git/limits"
)

// A notice is a one-way call to a single process: the handler returns no data. Nodes accept notices
// even without gossip.secret_key, so anyone may be the sender. A notice must therefore reveal nothing,
// and change nothing that a client could observe.

// HandleNotices is like Handle, but for a topic whose calls are notices.
func (c *Calls) HandleNotices(topic string, h Handler) {
	c.HandlePublic(topic, func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		_, err := h(ctx, from, payload)
		return nil, err
	})
}

// HandlePublic is like Handle, for a topic that is safe to serve to untrusted callers. Unlike a
// notice, it has a reply.
func (c *Calls) HandlePublic(topic string, h Handler) {
	c.publicTopics.Store(topic, true)
	c.Handle(topic, h)
}

// Self returns the name of this process.
func (c *Calls) Self() limits.Process { return c.self }

func (c *Calls) hasPublicTopic(request []byte) bool {
	topic, _, _ := bytes.Cut(request, []byte{0})
	_, ok := c.publicTopics.Load(string(topic))
	return ok
}

// Notify sends a notice to one of the Peers, and returns when the peer has handled it.
func (c *Calls) Notify(ctx context.Context, to limits.Process, topic string, payload []byte) error {
	_, err := c.call(ctx, to, topic, payload)
	return err
}
