package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// lockCycle is the interval between two locks on the hot row: a minute by default.
func (o options) lockCycle() time.Duration { return 3 * o.blockTime }

// A lockLoad holds the long locks, and directs some calls to their tables. A nil lockLoad does neither.
type lockLoad struct {
	variant      legacyVariant
	hot, altered tableCopy
	expected     expectedBalances // includes the copies' accounts

	// The user of the hot row, the user whose edit delays ALTER TABLE, and the DBA. In a fleet, each has another node.
	user, editor, dba *program

	views []map[copyPrefix]*program // by program; see programFor
	lockHistory
}

// A lockHistory is what separates the calls that needed a lock from the unrelated ones.
type lockHistory struct {
	tableOf map[time.Duration]copyPrefix // see contendedCalls
	spells  []lockSpell
}

// newLockLoad gives its own programs the IDs from firstID.
func newLockLoad(v legacyVariant, addresses []string, expected expectedBalances, firstID int) *lockLoad {
	if v.locks == nil {
		return nil
	}
	l := &lockLoad{variant: v, expected: expected, views: make([]map[copyPrefix]*program, firstID+3)}
	l.hot, l.altered = contendedTables(len(expected) - contendedRows)
	for i, p := range []**program{&l.user, &l.editor, &l.dba} {
		id := firstID + i
		*p = &program{
			tenant:   &tenant{id: id, account: v.layout().account(id), address: addresses[i%len(addresses)]},
			requests: v.drivers[i%len(v.drivers)],
			expected: expected[:l.hot.first],
			random:   rand.New(rand.NewPCG(v.seed, firstWorkerStream+uint64(id))),
		}
	}
	return l
}

func (l *lockLoad) programs() []*program {
	if l == nil {
		return nil
	}
	return []*program{l.user, l.editor, l.dba}
}

// install creates the tables, and chooses their calls.
func (l *lockLoad) install(ctx context.Context, engine *tsql.Engine, habitOf map[call]habit) error {
	if l == nil {
		return nil
	}
	l.tableOf = contendedCalls(schedule(l.variant.loadOptions()), habitOf, l.variant.locks.factor)
	return runBatches(ctx, engine, database, slices.Concat(l.hot.objects(), l.altered.objects()))
}

func (l *lockLoad) history() lockHistory {
	if l == nil {
		return lockHistory{}
	}
	return l.lockHistory
}

// programFor returns the program, set to the table that the call uses.
func (l *lockLoad) programFor(p *program, c call) *program {
	if l == nil {
		return p
	}
	switch l.tableOf[c.due] {
	case hotTable:
		return l.view(p, l.hot)
	case alteredTable:
		return l.view(p, l.altered)
	}
	return p
}

// view returns a program that shares p's connection, and has its own prepared statement for t.
func (l *lockLoad) view(p *program, t tableCopy) *program {
	if l.views[p.id] == nil {
		l.views[p.id] = map[copyPrefix]*program{}
	}
	own := l.views[p.id]
	if own[t.copyPrefix] == nil {
		own[t.copyPrefix] = &program{tenant: p.tenant, requests: p.requests, random: p.random, conn: p.conn, expected: l.expected, table: t}
	}
	return own[t.copyPrefix]
}

// run holds the locks during a load that begins at start. The schema change lies between the first two locks of the row.
func (l *lockLoad) run(ctx context.Context, start time.Time) error {
	if l == nil {
		return nil
	}
	o := l.variant.loadOptions()
	for _, p := range l.programs() {
		if err := p.conn.SetDeadline(start.Add(o.duration + o.grace)); err != nil {
			return err
		}
	}
	measured, hold := l.variant.measured(), o.blockTime
	first := measured.from + hold/4
	for at := first; at+hold <= measured.to; at += o.lockCycle() {
		if err := l.lockRow(ctx, start, period{at, at + hold}); err != nil {
			return fmt.Errorf("locking the row: %w", err)
		}
		if at == first {
			from := at + o.lockCycle()/2
			if err := l.alterTable(ctx, start, period{from, from + hold}); err != nil {
				return fmt.Errorf("altering the table: %w", err)
			}
		}
	}
	return nil
}

// lockRow changes the hot row, and commits at the end of the period.
func (l *lockLoad) lockRow(ctx context.Context, start time.Time, during period) error {
	rig.Sleep(ctx, during.from-time.Since(start))
	p, id := l.view(l.user, l.hot), l.hot.first
	defer l.recordSpell(hotTable, start)()
	update, err := p.lock(id)
	if err != nil {
		return err
	}
	return l.expected.increment(id, func() error {
		if err := p.sendAll(update); err != nil {
			return err
		}
		rig.Sleep(ctx, during.length())
		return p.sendAll(p.requests.commit)
	})
}

// alterTable adds a column while an edit of the table is open. The edit is saved at the end of the period.
func (l *lockLoad) alterTable(ctx context.Context, start time.Time, during period) error {
	rig.Sleep(ctx, during.from-time.Since(start))
	p, id := l.view(l.editor, l.altered), l.altered.first+l.altered.used
	update, err := p.lock(id)
	if err != nil {
		return err
	}
	defer l.recordSpell(alteredTable, start)()
	altered := make(chan error, 1)
	go func() { altered <- l.addColumn() }()
	rig.Sleep(ctx, during.length())
	return errors.Join(p.save(id, update), <-altered)
}

func (l *lockLoad) addColumn() error {
	return l.dba.sendAll(batchMessage(alteredTable.sql("ALTER TABLE dbo.accounts ADD note nvarchar(20) NULL")), l.dba.requests.commit)
}

// recordSpell records a lock from now until its result is called.
func (l *lockLoad) recordSpell(t copyPrefix, start time.Time) (end func()) {
	from := time.Since(start)
	return func() { l.spells = append(l.spells, lockSpell{t, period{from, time.Since(start)}}) }
}
