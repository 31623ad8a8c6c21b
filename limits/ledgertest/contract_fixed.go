package ledgertest

import (
	"cmp"

	"sluice.internal/sluice.git/limits"
)

// use is a session's slots, and what it reports about them.
type use struct {
	held, fixed, demand, spare int
	age, unserved, patience    int64
	overtakes                  bool
}

// uses describes the sessions a, b and c.
type uses [3]use

var users = [...]limits.Session{a, b, c}

// report sends a Sync that describes u, and returns slots.
func (s *scene) report(m limits.Session, u use, returned int) limits.Share {
	s.Helper()
	i := limits.Item{Bucket: db, Return: returned, Demand: u.demand, Fixed: u.fixed, Age: max(u.age, u.unserved)}
	i.Spare, i.Unserved, i.Patience, i.Overtakes = u.spare, u.unserved, cmp.Or(u.patience, 1000), u.overtakes
	return s.doTwice(s.newSync(m, i), limits.OK).Buckets[db]
}

// beginFull creates a ledger without free slots, in which each session has reported its use.
func (s *scene) beginFull(all uses) {
	s.Helper()
	s.beginWith(all[0].held+all[1].held+all[2].held, users[:]...)
	for range 2 { // the first session gets slots in advance, and returns them in the second round
		for i, m := range users {
			s.sync(m, limits.Item{Bucket: db, Return: s.held(m), Demand: all[i].held})
		}
	}
	for i, m := range users {
		s.sync(m, wants(all[i].held))
	}
	s.wantHeld(map[limits.Session]int{a: all[0].held, b: all[1].held, c: all[2].held})
	for i, m := range users {
		s.report(m, all[i], 0)
	}
}

// converges returns a scenario in which the sessions return what they owe, until they own the wanted slots.
func converges(all uses, want ...int) func(*scene) {
	return func(s *scene) {
		s.beginFull(all)
		for range 4 {
			for i, m := range users {
				s.report(m, all[i], s.report(m, all[i], 0).Owe)
			}
		}
		s.wantHeld(map[limits.Session]int{a: want[0], b: want[1], c: want[2]})
	}
}

// tight has 38 fixed slots of 50, and a has no other.
var tight = uses{{held: 17, fixed: 17, demand: 29}, {held: 17, fixed: 12, demand: 24}, {held: 16, fixed: 9, demand: 21}}

func (all uses) with(i int, change func(*use)) uses {
	change(&all[i])
	return all
}

var fixedScenarios = []scenario{
	{"fixed slots are no share", converges(tight, 21, 16, 13)},
	{"a small demand beyond fixed slots is met", converges(tight.with(0, func(u *use) { u.demand = 19 }), 19, 17, 14)},
	{"a session gives up fixed slots that it does not ask for", converges(tight.with(0, func(u *use) { u.demand = 15 }), 15, 19, 16)},
	{"the remainder stays with its holder", converges(uses{
		{held: 5, fixed: 4, demand: 9, age: 900}, {held: 2, fixed: 1, demand: 9, age: 500}, {held: 3, fixed: 1, demand: 9},
	}, 5, 2, 3)},
	{"one slot for each is enough", converges(uses{
		{held: 7, fixed: 7, demand: 9}, {held: 3, fixed: 1, demand: 9}, {held: 2, fixed: 1, demand: 9},
	}, 8, 2, 2)},
	{"with fewer, the slots stay with their holders", converges(uses{
		{held: 8, fixed: 8, demand: 9}, {held: 2, fixed: 1, demand: 9}, {held: 2, fixed: 1, demand: 9},
	}, 8, 2, 2)},
	{"spare slots are divided equally", converges(uses{
		{held: 5, fixed: 4, demand: 13, spare: 8}, {held: 10, fixed: 1, demand: 10, spare: 8}, {held: 2, fixed: 0, demand: 9, spare: 8},
	}, 8, 5, 4)},
	{"but requests go first", converges(uses{
		{held: 5, demand: 12}, {held: 5, demand: 5, spare: 4}, {held: 5, demand: 5, spare: 4},
	}, 12, 2, 1)},
	{"a reserved slot counts before the session has it", converges(tight.with(0, func(u *use) { u.fixed = 20 }), 23, 15, 12)},
	{"an absurd number is ignored", converges(tight.with(2, func(u *use) { u.fixed, u.demand = 1000, 1000 }), 17, 17, 16)},
	{"a number ends with its session", func(s *scene) {
		s.beginFull(tight)
		s.do(limits.Leave{Session: a}, limits.OK)
		if got := s.report(b, use{fixed: 12, demand: 50}, 0); got.Held != 29 {
			s.Errorf("%+v", got)
		}
	}},
}

// wantOwed fails unless the session m owes the given number of slots after it has reported u.
func (s *scene) wantOwed(when string, m limits.Session, u use, want int) {
	s.Helper()
	if got := s.report(m, u, 0); got.Owe != want {
		s.Errorf("%s, %s should owe %d: %+v", when, m, want, got)
	}
}

// scarce has one slot that turns over, which b owns.
var scarce = uses{{held: 4, fixed: 4, demand: 9}, {held: 2, fixed: 1, demand: 9}, {held: 3, fixed: 3, demand: 9}}

func unserved(ms int64) func(*use) { return func(u *use) { u.unserved = ms } }

var turnScenarios = []scenario{
	{"a turn gets a slot although a holder returns none", func(s *scene) {
		all := uses{{held: 12, demand: 12}, {held: 4, demand: 12}, {held: 14, fixed: 14, demand: 26, unserved: 999}}
		s.beginFull(all)
		s.wantOwed("after a short wait", b, all[1], 0)
		all[2].unserved++
		s.report(c, all[2], 0)
		s.wantOwed("after a long wait", b, all[1], 1)
		if got := s.report(b, all[1], 1); got.Held != 3 || got.Owe != 0 || len(got.Peers) == 0 || got.Peers[0] != c {
			s.Errorf("after the return: %+v", got)
		}
		s.report(c, all[2], 0)
		s.wantOwed("after the grant", b, all[1], 0)
		s.wantHeld(map[limits.Session]int{a: 12, b: 3, c: 15})
	}},
	{"a turn does not depend on the demand", func(s *scene) {
		all := scarce.with(0, func(u *use) { u.demand, u.unserved = 3, 1000 })
		s.beginFull(all)
		s.report(b, all[1], 1)
		if got := s.report(a, all[0], 0); got.Held != 5 || got.Owe != 0 {
			s.Errorf("%+v", got)
		}
	}},
	{"the longest wait goes first", func(s *scene) {
		all := scarce.with(0, unserved(2000)).with(2, unserved(3000))
		s.beginFull(all)
		s.report(b, all[1], 1)
		s.report(a, all[0], 0)
		s.report(c, all[2], 0)
		s.wantHeld(map[limits.Session]int{a: 4, b: 1, c: 4})
	}},
	{"slow requests wait for their own slots, unless others are quicker", func(s *scene) {
		all := scarce.with(0, func(u *use) { u.unserved, u.patience = 4000, 9000 }).with(1, func(u *use) { u.patience = 5000 })
		s.beginFull(all)
		s.wantOwed("with slow requests", b, all[1], 0)
		all[1].patience = 4000
		s.wantOwed("with quicker ones", b, all[1], 1)
	}},
	{"a turn outlasts the return of the quicker session's last slot", func(s *scene) {
		slow := use{held: 6, fixed: 3, demand: 7, unserved: 2000, patience: 15000}
		all := uses{slow, {held: 5, fixed: 4, demand: 5}, {held: 3, fixed: 3, demand: 3}}
		s.beginFull(all)
		if got := s.report(b, all[1], 1); got.Held != 4 {
			s.Errorf("the quicker session got its slot back: %+v", got)
		}
		if got := s.report(a, slow, 0); got.Held != 7 || got.Owe != 0 {
			s.Errorf("the slow session cannot use the slot: %+v", got)
		}
	}},
	{"a turn that is not taken ends", func(s *scene) {
		all := scarce.with(0, unserved(5000))
		s.beginFull(all)
		s.report(b, all[1], 1)
		s.wantHeld(map[limits.Session]int{a: 4, b: 1, c: 3})
		all[1].overtakes, all[1].unserved = true, 2000
		s.report(b, all[1], 0)
		s.wantHeld(map[limits.Session]int{a: 4, b: 2, c: 3})
		s.wantOwed("after that", b, scarce[1], 0)
	}},
}
