package fleet

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// A notice is a call to one process that has no reply. It must neither reveal nor change anything
// that a client could notice, so it works without gossip.secret_key too.

// HandleNotices is Handle for a topic of notices.
func (f *Fleet) HandleNotices(topic string, h Handler) {
	f.HandlePublic(topic, func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		_, err := h(ctx, from, payload)
		return nil, err
	})
}

// HandlePublic is Handle for a topic that is as harmless as a notice, but has a reply.
func (f *Fleet) HandlePublic(topic string, h Handler) {
	f.notices.Store(topic, true)
	f.Handle(topic, h)
}

func (f *Fleet) isNotice(request []byte) bool {
	topic, _, _ := bytes.Cut(request, []byte{0})
	_, ok := f.notices.Load(string(topic))
	return ok
}

// Peers returns the processes of other nodes that answer calls, including those that gossip has
// recently found to have failed, and this node's other process of an upgrade, or "".
func (f *Fleet) Peers() (others []limits.Process, sibling limits.Process) {
	sibling = f.siblingProcess()
	g := f.gossip.Load()
	if g == nil {
		return nil, sibling
	}
	for _, m := range g.Members() {
		if m.Name != f.self.Name() && m.State != gossip.Left && slices.Contains(strings.Fields(m.Info.Settings), callFeature) {
			others = append(others, limits.Process(m.ID))
		}
	}
	return others, sibling
}

// Notify sends a notice to one of the Peers, and returns when that has handled it.
func (f *Fleet) Notify(ctx context.Context, to limits.Process, topic string, payload []byte) error {
	_, err := f.call(ctx, to, topic, payload)
	return err
}
