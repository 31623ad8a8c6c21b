package pause

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// maxBucketOrders is the number of orders above which the oldest resumes are forgotten.
const maxBucketOrders = 4096

// bucketOrder is the latest PAUSE or RESUME of a bucket, for one node or for the fleet.
type bucketOrder struct {
	Bucket string    `json:"bucket"`         // in lower case
	Node   string    `json:"node,omitempty"` // "" for all nodes, including those that start later
	Paused bool      `json:"paused,omitempty"`
	Serial int64     `json:"serial"` // like entry.Serial
	By     string    `json:"by"`
	At     time.Time `json:"at"`
}

// compareBucketOrders is a total order in which the later command comes last. Of two concurrent commands, the pause wins.
func compareBucketOrders(a, b bucketOrder) int {
	return cmp.Or(cmp.Compare(a.Serial, b.Serial), compareBools(a.Paused, b.Paused), strings.Compare(a.Bucket, b.Bucket),
		strings.Compare(b.Node, a.Node), strings.Compare(a.By, b.By), a.At.Compare(b.At))
}

// bucketOrders has the orders that no later one has replaced, oldest first. It is immutable. Like a state, it can be
// merged in any order and any number of times.
type bucketOrders []bucketOrder

func (s bucketOrders) equal(other bucketOrders) bool {
	return slices.EqualFunc(s, other, func(a, b bucketOrder) bool { return compareBucketOrders(a, b) == 0 })
}

// merge combines two values. An order for the fleet replaces all earlier orders about its bucket.
func (s bucketOrders) merge(other bucketOrders) bucketOrders {
	if len(other) == 0 || s.equal(other) {
		return s
	}
	type scope struct{ bucket, node string }
	last := map[scope]bucketOrder{}
	for _, o := range slices.Concat(s, other) {
		if old, known := last[scope{o.Bucket, o.Node}]; !known || compareBucketOrders(old, o) < 0 {
			last[scope{o.Bucket, o.Node}] = o
		}
	}
	all := slices.DeleteFunc(slices.SortedFunc(maps.Values(last), compareBucketOrders), func(o bucketOrder) bool {
		fleet, known := last[scope{bucket: o.Bucket}]
		return known && compareBucketOrders(o, fleet) < 0
	})
	extra := len(all) - maxBucketOrders
	return slices.DeleteFunc(all, func(o bucketOrder) bool {
		if o.Paused {
			return false
		}
		extra--
		return extra >= 0
	})
}

// BucketName identifies a bucket. A renamed bucket keeps the pause of its former id.
type BucketName struct{ ID, FormerID string }

func (b BucketName) is(id string) bool {
	return strings.EqualFold(b.ID, id) || strings.EqualFold(b.FormerID, id)
}

// latest returns the order that applies to a bucket on a node, or the zero order.
func (s bucketOrders) latest(b BucketName, node string) bucketOrder {
	for _, o := range slices.Backward(s) {
		if (o.Node == "" || o.Node == node) && b.is(o.Bucket) {
			return o
		}
	}
	return bucketOrder{}
}

// pausedAnywhere reports whether some node, or one that starts later, may have paused a bucket.
func (s bucketOrders) pausedAnywhere(b BucketName) bool {
	return slices.ContainsFunc(s, func(o bucketOrder) bool { return o.Paused && b.is(o.Bucket) && s.latest(b, o.Node).Paused })
}

func (s bucketOrders) nextSerial(now time.Time) int64 {
	if len(s) == 0 {
		return now.UnixMilli()
	}
	return max(now.UnixMilli(), s[len(s)-1].Serial+1)
}

const bucketOrdersFormat = 1

type storedBucketOrders struct {
	Format int          `json:"format"`
	Orders bucketOrders `json:"orders"`
}

func (s bucketOrders) encode() []byte {
	b, _ := json.Marshal(storedBucketOrders{bucketOrdersFormat, s}) // this type always marshals
	return b
}

func decodeBucketOrders(b []byte) (bucketOrders, error) {
	if len(b) == 0 {
		return nil, nil
	}
	var stored storedBucketOrders
	if err := json.Unmarshal(b, &stored); err != nil {
		return nil, fmt.Errorf("the stored pauses of buckets are damaged: %w", err)
	}
	if stored.Format != bucketOrdersFormat {
		return nil, fmt.Errorf("the stored pauses of buckets have format %d, but this version reads only format %d", stored.Format, bucketOrdersFormat)
	}
	return bucketOrders(nil).merge(stored.Orders), nil
}
