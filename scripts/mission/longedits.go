package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

const (
	// halfOfPool is the default of --edits.
	halfOfPool = -1
	// editTime is how long each long edit keeps its row locked.
	editTime = 30 * time.Second
)

// longEdits returns how many long edits are open at all times.
func (v legacyVariant) longEdits() int {
	switch {
	case v.guide == nil:
		return 0
	case v.edits == halfOfPool:
		return v.connections / 2
	}
	return v.edits
}

// An editor keeps one account locked, with one long edit after another. No other program uses the account.
type editor struct {
	account  int
	programs []*program // one on each node; each edit uses a random one
}

// newEditors gives each editor one of the last accounts.
func newEditors(v legacyVariant, addresses []string, expected expectedBalances) []editor {
	all := make([]editor, v.longEdits())
	id := v.tenants
	for i := range all {
		e := editor{account: len(expected) - 1 - i}
		for _, address := range addresses {
			e.programs = append(e.programs, &program{
				tenant:   &tenant{id: id, account: v.layout().account(id), address: address},
				requests: v.drivers[i%len(v.drivers)],
				expected: expected,
				random:   rand.New(rand.NewPCG(v.seed, firstWorkerStream+uint64(id))),
			})
			id++
		}
		all[i] = e
	}
	return all
}

// runEdits makes the long edits, during a load that begins at start.
func (r *legacyRun) runEdits(ctx context.Context, start time.Time) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, e := range r.editors {
		// The first edits are shorter, so that the edits end at regular intervals.
		first := r.slowed(editTime) * time.Duration(i+1) / time.Duration(len(r.editors))
		wg.Go(func() { r.keepEditing(ctx, e, start, first) })
	}
	return nil
}

// keepEditing makes long edits until the load ends or one fails. After a disconnect that the run's watch records,
// the editor's other programs continue.
func (r *legacyRun) keepEditing(ctx context.Context, e editor, start time.Time, firstSave time.Duration) {
	end := r.loadOptions().duration
	programs := slices.Clone(e.programs)
	for save := firstSave; len(programs) > 0; save += r.slowed(editTime) {
		i := e.programs[0].random.IntN(len(programs))
		err := r.editUntil(ctx, programs[i], e.account, start, min(save, end))
		if errors.Is(err, errDisconnected) {
			programs = slices.Delete(programs, i, i+1)
		} else if err != nil {
			return
		}
		if save >= end {
			return
		}
	}
}

// editUntil makes one long edit. Opening and saving the record each count as a call.
func (r *legacyRun) editUntil(ctx context.Context, p *program, account int, start time.Time, save time.Duration) error {
	o := r.loadOptions()
	call := func(requests func() error) error {
		out := r.byVersion[p.requests.login.Version]
		s := sample{due: time.Since(start), end: o.duration + o.grace}
		err := errors.Join(p.conn.SetDeadline(start.Add(s.end)), r.watch.call(p, requests))
		switch {
		case err == nil:
			s.end, s.served = time.Since(start), true
		case errors.Is(err, errDisconnected):
			return err
		default:
			out.recordFailure("long edit: ", err)
		}
		out.add(s)
		return err
	}
	var update message
	if err := call(func() (err error) {
		update, err = p.lock(account)
		return err
	}); err != nil {
		return err
	}
	if !rig.Sleep(ctx, save-time.Since(start)) {
		return ctx.Err()
	}
	return call(func() error { return p.save(account, update) })
}
