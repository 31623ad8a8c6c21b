package pause

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice.internal/sluice.git/internal/register"
)

func TestBucketOrdersMergeInAnyOrder(t *testing.T) {
	random, nodes := rand.New(rand.NewPCG(1, 2)), []string{"", "a", "b"}
	for range 500 {
		var all bucketOrders
		for range 8 {
			all = append(all, bucketOrder{Bucket: "b1", Node: nodes[random.IntN(3)], Paused: random.IntN(2) == 0, Serial: random.Int64N(5)})
		}
		var merged bucketOrders
		for _, o := range all {
			merged = merged.merge(bucketOrders{o})
		}
		if whole := bucketOrders(nil).merge(all); !whole.equal(merged) {
			t.Fatalf("%v gives %v at once, but %v one by one", all, whole, merged)
		}
		slices.SortFunc(all, compareBucketOrders)
		for _, node := range nodes {
			if b := (BucketName{ID: "x", FormerID: "B1"}); merged.latest(b, node) != all.latest(b, node) {
				t.Fatalf("merging %v has changed the order for node %q", all, node)
			}
		}
	}
}

func TestStoredBucketOrders(t *testing.T) {
	const stored = `{"format":1,"orders":[{"bucket":"b1","paused":true,"serial":1,"by":"x","at":"2027-01-05T12:00:00Z"},` +
		`{"bucket":"b1","node":"a","serial":2,"by":"x","at":"2027-01-05T12:00:01Z"}]}`
	all, err := decodeBucketOrders([]byte(stored))
	b := BucketName{ID: "b1"}
	if err != nil || string(all.encode()) != stored || all.latest(b, "a").Paused || !all.latest(b, "later").Paused || !all.pausedAnywhere(b) {
		t.Errorf("got %+v, %v", all, err)
	}
	for _, bad := range []string{"{", `{"format":2}`} {
		if _, err := decodeBucketOrders([]byte(bad)); err == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func TestBucketPauseNeedsNoRedis(t *testing.T) {
	w := &world{t: t}
	a, b := w.start("a").polled(), w.start("b").polled()
	name := BucketName{ID: "b1"}
	for _, n := range []*testNode{a, b} {
		n.buckets.shared.value.store = failingStore{}
	}
	if err := a.OrderBuckets(t.Context(), BucketCommand{Buckets: []BucketName{name}, Pause: true, Fleet: true}); err != nil {
		t.Fatal(err)
	}
	if !b.BucketPaused(name) || !w.start("c").polled().BucketPaused(name) {
		t.Error("another node lacks the pause")
	}
}

type failingStore struct{ register.Value }

func (failingStore) Load(context.Context) ([]byte, error) { return nil, errors.New("unreachable") }
