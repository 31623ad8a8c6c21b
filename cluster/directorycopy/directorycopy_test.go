package directorycopy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// nodes maps each node's name to its handler.
type nodes map[string]fleet.Handler

func (n nodes) CallAll(ctx context.Context, _ string, payload []byte) (all []fleet.Result) {
	for name, h := range n {
		reply, err := h(ctx, "new", payload)
		all = append(all, fleet.Result{Node: name, Reply: reply, Err: err})
	}
	return all
}

func (n nodes) CallAgain(ctx context.Context, node fleet.Result, _ string, payload []byte) ([]byte, error) {
	return n[node.Node](ctx, "new", payload)
}

func read(t *testing.T, text []byte) (*directory.State, *configs.Config) {
	t.Helper()
	c, past := configs.Defaults(), time.Now().Add(-time.Hour)
	c.Limits.StateDir, c.Buckets = t.TempDir(), []configs.Bucket{{ID: "b1", Host: "h1"}}
	c.Directory.File = filepath.Join(c.Limits.StateDir, "tenants.csv")
	if err := errors.Join(os.WriteFile(c.Directory.File, text, 0o600), os.Chtimes(c.Directory.File, past, past)); err != nil {
		t.Fatal(err)
	}
	s, err := (*directory.State)(nil).Next(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return s, c
}

func serve(s *directory.State) fleet.Handler { return Handler(func() *directory.State { return s }) }

func fail(err error) fleet.Handler {
	return func(context.Context, string, []byte) ([]byte, error) { return nil, err }
}

func TestTheLatestMappingIsCopiedInPages(t *testing.T) {
	const names = 70_000
	var text []byte
	rng := rand.New(rand.NewPCG(1, 1))
	for range names { // random names do not compress
		for range 8 {
			text = fmt.Appendf(text, "%016x", rng.Uint64())
		}
		text = append(text, ",b1\n"...)
	}
	earlier, _ := read(t, []byte("a,b1\n"))
	latest, c := read(t, text)
	earlier.Read = latest.Read.Add(-time.Second)
	f := nodes{"earlier": serve(earlier), "latest": serve(latest), "new": serve(nil), "older": fail(fleet.ErrOlderVersion)}
	peer, err := Fetch(t.Context(), f, earlier.Offer())
	if err != nil || len(peer.Data) <= pageSize {
		t.Fatal(err, len(peer.Data))
	}
	if err := os.Remove(c.Directory.File); err != nil {
		t.Fatal(err)
	}
	if s, err := (*directory.State)(nil).Adopt(t.Context(), c, peer); err != nil || s.Mapping.Len() != names {
		t.Errorf("the copy was not adopted: %v", err)
	}
	if peer, err := Fetch(t.Context(), f, latest.Offer()); err != nil || peer.Data != nil {
		t.Errorf("equal names were transferred: %v", err)
	}
	if peer, err := Fetch(t.Context(), f, directory.Offer{Key: configs.DirectoryByUser}); err != nil || peer != nil {
		t.Errorf("names of another kind were transferred: %v", err)
	}
}

func TestOnlyUnreachableNodesAreAwaited(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes nodes
		want  time.Duration
	}{
		"first node":  {nodes{}, 0},
		"all new":     {nodes{"a": serve(nil)}, 0},
		"older":       {nodes{"a": fail(fleet.ErrOlderVersion), "b": fail(fleet.ErrUnreachable)}, 0},
		"unreachable": {nodes{"a": serve(nil), "b": fail(fleet.ErrUnreachable)}, searchTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			if peer, err := Fetch(t.Context(), tc.nodes, directory.Offer{}); peer != nil || err != nil || time.Since(began) != tc.want {
				t.Errorf("%s: %v, %v after %s", name, peer, err, time.Since(began))
			}
		})
	}
}
