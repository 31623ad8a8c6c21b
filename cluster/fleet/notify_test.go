package fleet

import (
	"context"
	"errors"
	"testing"

	"sluice.internal/sluice.git/gossip"
)

func TestNoticesNeedNoKey(t *testing.T) {
	var got string
	h := func(_ context.Context, _ string, payload []byte) ([]byte, error) {
		got = string(payload)
		return []byte("a reply"), nil
	}
	f := &Calls{links: func() *gossip.Links { return nil }, overlap: new(overlap)}
	f.HandleNotices("notice", h)
	f.Handle("call", h)
	if reply := f.serveCall(t.Context(), "b#1", []byte("call\x00x")); reply[0] != replyUntrusted || got != "" {
		t.Errorf("a call: reply %q, handled %q", reply, got)
	}
	if reply := f.serveCall(t.Context(), "b#1", []byte("notice\x00y")); len(reply) != 1 || reply[0] != replyOK || got != "y" {
		t.Errorf("a notice: reply %q, handled %q", reply, got)
	}
	if err := f.Notify(t.Context(), "b#1", "notice", nil); !errors.Is(err, ErrUnreachable) {
		t.Errorf("a notice without links: %v", err)
	}
}
