package routing

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/routing/directory"
)

var errStarting = errors.New("the node is starting; try again")

// Offered returns the directory that a new node may copy, or nil.
func (l *Live) Offered() *directory.State {
	if l.joining.Load() {
		return nil
	}
	return l.Table().Directory
}

// Join completes the start of a fleet's node that has no saved copy of the directory. It takes another
// node's mapping for that copy, or else the names in Redis. Call it after Publish, and before the node
// serves clients. It fails if the node has no mapping.
func (l *Live) Join(ctx context.Context, fetch func(context.Context, directory.Offer) (*directory.Copy, error)) error {
	if !l.joining.Load() {
		return nil
	}
	l.Lock()
	defer l.Unlock()
	t := l.Table()
	c, state := t.Router.Config(), t.Directory
	own := directory.Offer{Key: c.Directory.Key}
	if state != nil {
		own = state.Offer()
	}
	peer, err := fetch(ctx, own)
	if peer != nil {
		state, err = state.Adopt(l.o.WithCredential(ctx), c, peer)
	}
	if err != nil {
		l.o.Log.Warn("failed to copy the directory from another node; using the names in Redis", "err", err)
	}
	if state == nil {
		return l.startErr
	}
	if peer == nil || err != nil {
		var stored []byte
		if stored, err = register.Load(ctx, l.o.Names); err == nil {
			state, err = state.Inherit(c, stored)
		}
		if err != nil {
			l.o.Log.Warn("failed to read the directory's names from Redis; removed names are not detected", "err", err)
		}
	}
	state.Commit(nil, l.o.Log)
	_ = l.mergeUnlisted(ctx, l.o.Unlisted) // Run tries again, and logs an error
	l.table.Store(t.withDirectory(state))
	l.publish(*l.o.Sessions.Routing.Load())
	l.joining.Store(false)
	return nil
}
