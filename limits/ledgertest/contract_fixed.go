package ledgertest

import "sluice.internal/sluice.git/limits"

// use is a session's slots, and what it reports about them.
type use struct {
	held, fixed, demand int
	age                 int64
	older               bool // the session does not report its fixed slots
}

// uses describes the sessions a, b and c.
type uses [3]use

var users = [...]limits.Session{a, b, c}

// report sends a Sync that describes u, and returns slots.
func (s *scene) report(m limits.Session, u use, returned int) limits.Share {
	s.Helper()
	op := s.newSync(m, limits.Item{Bucket: db, Return: returned, Demand: u.demand, Fixed: u.fixed, Age: u.age})
	op.ReportsFixed = !u.older
	return s.doTwice(op, limits.OK).Buckets[db]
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

func older(u *use) { u.older = true }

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
	{"with fewer, fixed slots are divided too", func(s *scene) {
		all := uses{{held: 8, fixed: 8, demand: 9}, {held: 2, fixed: 1, demand: 9}, {held: 2, fixed: 1, demand: 9}}
		s.beginFull(all)
		if got := s.report(a, all[0], 0); got.Owe != 4 {
			s.Errorf("%+v", got)
		}
	}},
	{"an older session keeps its share", converges(tight.with(0, older), 17, 18, 15)},
	{"and gets no larger one", converges(tight.with(2, older), 19, 15, 16)},
	{"a reserved slot counts before the session has it", converges(tight.with(0, func(u *use) { u.fixed = 20 }), 23, 15, 12)},
	{"an absurd number is ignored", converges(tight.with(2, func(u *use) { u.fixed, u.demand = 1000, 1000 }), 17, 17, 16)},
	{"a number ends with a sync that has none", func(s *scene) {
		s.beginFull(tight)
		s.sync(a) // relayed by an older node, and without this bucket
		if got := s.report(b, tight[1], 0); got.Owe != 0 {
			s.Errorf("%+v", got)
		}
	}},
	{"a number ends with its session", func(s *scene) {
		s.beginFull(tight)
		s.do(limits.Leave{Session: a}, limits.OK)
		if got := s.report(b, use{fixed: 12, demand: 50}, 0); got.Held != 29 {
			s.Errorf("%+v", got)
		}
	}},
	{"a starved session gets a slot although a holder returns none", func(s *scene) {
		all := uses{{held: 12, demand: 12}, {held: 4, demand: 12}, {held: 14, fixed: 14, demand: 26, age: 999}}
		s.beginFull(all)
		if got := s.report(b, all[1], 0); got.Owe != 0 {
			s.Errorf("after a short wait: %+v", got)
		}
		all[2].age++
		s.report(c, all[2], 0)
		if got := s.report(b, all[1], 0); got.Owe != 1 {
			s.Errorf("after a long wait: %+v", got)
		}
		if got := s.report(b, all[1], 1); got.Held != 3 || got.Owe != 0 {
			s.Errorf("after the return: %+v", got)
		}
		s.report(c, all[2], 0)
		if got := s.report(b, all[1], 0); got.Owe != 0 {
			s.Errorf("after the grant: %+v", got)
		}
		s.wantHeld(map[limits.Session]int{a: 12, b: 3, c: 15})
	}},
}
