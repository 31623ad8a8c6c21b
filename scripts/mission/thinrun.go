package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// longEdits returns how many long edits are open at all times.
func (v legacyVariant) longEdits() int {
	if v.thin == nil || v.thin.editTime == 0 {
		return 0
	}
	return v.connections / 2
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

// runEditsAndOutage runs the long edits and the outage of Redis, during a load that begins at start.
func (r *legacyRun) runEditsAndOutage(ctx context.Context, start time.Time) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, e := range r.editors {
		// The first edits are shorter, so that the edits end at regular intervals.
		first := r.thin.editTime * time.Duration(i+1) / time.Duration(len(r.editors))
		wg.Go(func() { r.keepEditing(ctx, e, start, first) })
	}
	if r.thin == nil || !r.thin.redisOutage {
		return nil
	}
	redis := r.fleet.realRedis
	if redis == nil {
		return errors.New("an outage of Redis needs several nodes")
	}
	rig.Sleep(ctx, r.measured().from-time.Since(start))
	if err := errors.Join(redis.Save(), redis.Kill()); err != nil {
		return err
	}
	rig.Sleep(ctx, r.measured().to-time.Since(start))
	return redis.Start(ctx)
}

// keepEditing makes long edits until the load ends or one fails. Opening and saving a record each
// count as a call.
func (r *legacyRun) keepEditing(ctx context.Context, e editor, start time.Time, firstSave time.Duration) {
	o := r.loadOptions()
	for save := firstSave; ; save += r.thin.editTime {
		p := e.programs[e.programs[0].random.IntN(len(e.programs))]
		call := func(requests func() error) bool {
			out := r.byVersion[p.requests.login.Version]
			s := sample{due: time.Since(start), end: o.duration + o.grace}
			err := errors.Join(p.conn.SetDeadline(start.Add(s.end)), requests())
			if err == nil {
				s.end, s.served = time.Since(start), true
			} else {
				out.recordFailure("long edit: ", err)
			}
			out.add(s)
			return s.served
		}
		var update message
		opened := call(func() (err error) {
			update, err = p.lock(e.account)
			return err
		})
		saved := opened && rig.Sleep(ctx, min(save, o.duration)-time.Since(start)) &&
			call(func() error { return p.save(e.account, update) })
		if !saved || save >= o.duration {
			return
		}
	}
}
