package pause

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/register"
)

// This file keeps the pauses of buckets. They are stored apart from the record, which has the pauses of clients.

// BucketOptions connects the pauses of buckets to a node. The zero value keeps them only in memory, and enforces none.
type BucketOptions struct {
	Node   string
	File   register.Value // the node's own copy; its Swap ignores the old value
	Shared register.Value // nil on a standalone node
	// Enforce pauses the buckets for which paused returns true, and resumes the others. unconfirmed means that the
	// node is catching up, so that a pause may have begun without it.
	Enforce func(paused func(BucketName) bool, unconfirmed bool)
}

// bucketPauses is a node's copy of the orders about buckets.
type bucketPauses struct {
	file, shared orderStore

	mu      sync.Mutex // held while the orders are enforced, so that governors get them in order
	orders  atomic.Pointer[bucketOrders]
	failure atomic.Pointer[string] // the error of the last attempt to save
}

// orderStore is a register of bucketOrders. An unchanged value is not decoded again.
type orderStore struct {
	mu     sync.Mutex
	value  sharedValue
	stored bucketOrders
	// replacesDamaged makes sync overwrite a value that it cannot decode.
	replacesDamaged bool
}

// sync merges orders with the stored ones, and stores and returns the result.
func (s *orderStore) sync(ctx context.Context, orders bucketOrders) (bucketOrders, error) {
	if s.value.store == nil {
		return orders, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for range swapAttempts {
		b, changed, err := s.value.load(ctx)
		if err != nil {
			return orders, err
		}
		if changed {
			if s.stored, err = decodeBucketOrders(b); err != nil && !s.replacesDamaged {
				s.value.last = nil
				return orders, err
			}
			s.value.last = b
		}
		if orders = orders.merge(s.stored); orders.equal(s.stored) {
			return orders, nil
		}
		swapped, err := s.value.swap(ctx, orders.encode())
		if swapped {
			s.stored = orders
		}
		if swapped || err != nil {
			return orders, err
		}
	}
	return orders, errContended
}

// hasPause reports whether the value that was last loaded or stored pauses a bucket.
func (s *orderStore) hasPause() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stored.hasPause()
}

func (all bucketOrders) hasPause() bool {
	return slices.ContainsFunc(all, func(o bucketOrder) bool { return o.Paused })
}

// attachBuckets enforces the pauses that the node has saved.
func (p *Pauses) attachBuckets(ctx context.Context) error {
	b := &p.buckets
	b.file.value.store, b.shared.value.store = p.o.Buckets.File, p.o.Buckets.Shared
	saved, err := b.file.sync(ctx, nil)
	b.file.replacesDamaged = true
	p.changeBuckets(func(own bucketOrders) bucketOrders { return own.merge(saved) })
	return err
}

// changeBuckets replaces the node's orders, enforces them and returns them.
func (p *Pauses) changeBuckets(change func(bucketOrders) bucketOrders) bucketOrders {
	b, o := &p.buckets, p.o.Buckets
	b.mu.Lock()
	defer b.mu.Unlock()
	all := change(p.bucketSnapshot())
	b.orders.Store(&all)
	if o.Enforce != nil {
		o.Enforce(func(name BucketName) bool { return all.latest(name, o.Node).Paused }, !p.current.Load())
	}
	return all
}

func (p *Pauses) bucketSnapshot() bucketOrders {
	if all := p.buckets.orders.Load(); all != nil {
		return *all
	}
	return nil
}

// mergeBuckets enforces news, and returns all orders.
func (p *Pauses) mergeBuckets(news bucketOrders) bucketOrders {
	return p.changeBuckets(func(own bucketOrders) bucketOrders { return own.merge(news) })
}

// saveBuckets merges the node's orders with its file, which the other processes of an upgrade write too.
func (p *Pauses) saveBuckets(ctx context.Context) error {
	b := &p.buckets
	all, err := b.file.sync(ctx, p.bucketSnapshot())
	p.mergeBuckets(all)
	if err == nil || !all.hasPause() && !b.file.hasPause() { // a restart would resume every bucket either way
		b.failure.Store(nil)
		return nil
	}
	if b.failure.Swap(new(err.Error())) == nil {
		p.o.Log.Error("failed to save the pauses of buckets in limits.state_dir", "err", err)
	}
	return err
}

// shareBuckets merges the node's orders with those in Redis.
func (p *Pauses) shareBuckets(ctx context.Context) error {
	all, err := p.buckets.shared.sync(ctx, p.bucketSnapshot())
	p.mergeBuckets(all)
	return err
}

// BucketCommand is a PAUSE or RESUME of buckets, as one node has received it.
type BucketCommand struct {
	Buckets []BucketName
	Pause   bool
	Fleet   bool // the command was sent to all nodes
	By      string
}

// bucketShareTimeout limits each attempt of a command to reach Redis or the other nodes. Run repeats it.
const bucketShareTimeout = time.Second

// OrderBuckets puts a command in force, and stores it. It needs neither Redis nor the disk, so the command is in force
// even after an error, which says why it may not survive a restart.
func (p *Pauses) OrderBuckets(ctx context.Context, c BucketCommand) error {
	// A node that the fleet has dropped, as after a freeze, may find a RESUME that is older than the last PAUSE.
	c.Fleet = c.Fleet && !p.o.Fleet.Alone() && (c.Pause || p.isCurrent() && ctx.Err() == nil)
	ctx = context.WithoutCancel(ctx)
	var saveErr, shareErr error
	for range 2 { // an earlier command with a higher serial number may be known only after the first attempt
		p.changeBuckets(func(own bucketOrders) bucketOrders { return own.merge(c.orders(own, p.o.Buckets.Node)) })
		saveErr = p.saveBuckets(ctx)
		limited, cancel := context.WithTimeout(ctx, bucketShareTimeout)
		shareErr = p.shareBuckets(limited)
		cancel()
		if shareErr != nil {
			p.exchange(ctx, bucketShareTimeout, nil)
		}
		all := p.bucketSnapshot()
		if !slices.ContainsFunc(c.Buckets, func(b BucketName) bool { return all.latest(b, p.o.Buckets.Node).Paused != c.Pause }) {
			break
		}
	}
	if saveErr != nil && (p.o.Fleet.Alone() || shareErr != nil) {
		return fmt.Errorf("a restart would undo this, because limits.state_dir cannot be written: %w", saveErr)
	}
	return nil
}

// orders returns the orders that carry out c on a node that knows the given ones.
func (c BucketCommand) orders(known bucketOrders, node string) (news bucketOrders) {
	now := time.Now().UTC()
	if c.Fleet {
		node = ""
	}
	for _, b := range c.Buckets {
		if c.Pause || known.pausedAnywhere(b) {
			news = append(news, bucketOrder{Bucket: strings.ToLower(b.ID), Node: node, Paused: c.Pause, Serial: known.nextSerial(now), By: c.By, At: now})
		}
	}
	return news
}

// BucketPausedAnywhere reports whether a bucket is paused on some node, as far as this one knows.
func (p *Pauses) BucketPausedAnywhere(b BucketName) bool { return p.bucketSnapshot().pausedAnywhere(b) }

// BucketPaused reports whether a bucket is paused on this node. It takes no lock.
func (p *Pauses) BucketPaused(b BucketName) bool {
	return p.bucketSnapshot().latest(b, p.o.Buckets.Node).Paused
}

// ExportBuckets returns the orders about buckets for the new process of an upgrade.
func (p *Pauses) ExportBuckets() []byte { return p.bucketSnapshot().encode() }

// ImportBuckets merges what ExportBuckets returned in the old process.
func (p *Pauses) ImportBuckets(b []byte) error {
	orders, err := decodeBucketOrders(b)
	p.mergeBuckets(orders)
	return err
}
