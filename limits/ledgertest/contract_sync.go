package ledgertest

import "sluice.internal/sluice.git/limits"

var joinScenarios = []scenario{
	{"join", func(s *scene) {
		s.begin()
		r := s.doTwice(limits.Join{Epoch: s.epoch, Session: a, Config: config, Declared: limits.Counts{db: 10}}, limits.OK)
		s.wantSessions("members", r.Members, a)
		s.wantShare(r, limits.Share{Limit: limits.Limit{Max: 10, Ver: 1}, Free: 10})
		r = s.doTwice(limits.Join{Epoch: s.epoch, Session: b, Config: config}, limits.OK)
		s.wantSessions("members", r.Members, a, b)
		if r.Version != 4 || len(r.Buckets) > 0 {
			s.Errorf("%+v", r)
		}
	}},
	{"join with another configuration", func(s *scene) {
		s.begin()
		if r := s.do(limits.Join{Epoch: s.epoch, Session: a, Config: "first"}, limits.OK); r.Config != "first" {
			s.Errorf("nobody was there, and config stays %q", r.Config)
		}
		if r := s.doTwice(limits.Join{Epoch: s.epoch, Session: b, Config: "second"}, limits.OtherConfig); r.Config != "first" {
			s.Errorf("config %q", r.Config)
		}
	}},
	{"a late join is not a reassert", func(s *scene) {
		s.beginWith(10, a)
		s.store.Restart(s, Kept)
		s.epoch = s.do(limits.Recover{Have: s.epoch, Memory: true, Replid: s.store.Replid(s), Tag: "t2", Config: config, Members: []limits.Session{a}}, limits.OK).Epoch
		s.doTwice(limits.Join{Epoch: s.epoch, Session: a, Config: config}, limits.Refused)
		s.do(limits.Join{Epoch: s.epoch, Session: b, Config: "second"}, limits.OtherConfig)
		s.doTwice(limits.Join{Epoch: s.epoch, Session: b, Config: config, Declared: limits.Counts{db: 10}}, limits.OK)
		s.wantSessions("missing", s.do(limits.List{}, limits.OK).Missing, a)
		r := s.sync(b, wants(4))
		if r.Open || r.Buckets[db].Held != 0 || r.Buckets[db].Free != 10 {
			s.Errorf("a grant while recovering: %+v", r)
		}
	}},
}

var syncScenarios = []scenario{
	{"sync of no session", func(s *scene) {
		s.beginWith(10, a)
		s.doTwice(s.newSync(stranger, wants(1)), limits.NoSession)
	}},
	{"sync grants and takes back", func(s *scene) {
		s.beginWith(10, a)
		if r := s.doTwice(s.newSync(a, wants(4)), limits.OK); !r.Clear || r.Buckets[db].Held != 10 { // the only session gets all slots in advance
			s.Errorf("%+v", r)
		}
		r := s.doTwice(s.newSync(a, limits.Item{Bucket: db, Return: 7, Demand: 10}), limits.OK)
		s.wantShare(r, limits.Share{Held: 10, Limit: limits.Limit{Max: 10, Ver: 1}})
		r = s.sync(a, limits.Item{Bucket: db, Return: 100})
		s.wantShare(r, limits.Share{Held: 10, Limit: limits.Limit{Max: 10, Ver: 1}})
		r = s.sync(a, limits.Item{Bucket: db, Return: -5, Demand: -5, Ahead: -5, Age: -5})
		s.wantShare(r, limits.Share{Held: 10, Limit: limits.Limit{Max: 10, Ver: 1}})
	}},
	{"sync of a bucket nobody declared", func(s *scene) {
		s.beginWith(10, a)
		if r := s.sync(a, limits.Item{Bucket: "none", Demand: 3}); len(r.Buckets) > 0 {
			s.Errorf("%+v", r.Buckets)
		}
	}},
	{"sync of a bucket twice", func(s *scene) {
		s.beginWith(10, a, b)
		r := s.sync(a, wants(8), limits.Item{Bucket: db, Return: 2})
		if r.Buckets[db].Held != 6 {
			s.Errorf("%+v", r.Buckets)
		}
	}},
	{"a sync that comes again gets its answer again", func(s *scene) {
		s.beginWith(10, a, b)
		op := s.newSync(a, limits.Item{Bucket: db, Return: 1, Demand: 9})
		first := s.do(op, limits.OK)
		s.sync(b, wants(9))
		s.join(c, 12)
		if again := s.do(op, limits.OK); text(s, again) != text(s, first) {
			s.Errorf("\n%s, want\n%s", text(s, again), text(s, first))
		}
		if n := s.do(limits.List{}, limits.OK).Sessions[a].Renewals; n != 4 { // two from settle, and two from op
			s.Errorf("%d renewals", n)
		}
	}},
	{"a brief list omits only the slots", func(s *scene) {
		s.beginWith(10, a, b)
		s.sync(a, wants(4))
		want := s.do(limits.List{}, limits.OK)
		if want.Sessions[a].Held[db] == 0 {
			s.Errorf("the full list has no slots: %s", text(s, want))
		}
		for session, state := range want.Sessions {
			state.Held = nil
			want.Sessions[session] = state
		}
		if got := s.do(limits.List{Brief: true}, limits.OK); text(s, got) != text(s, want) {
			s.Errorf("\n%s, want\n%s", text(s, got), text(s, want))
		}
	}},
	{"an overtaken sync is stale", func(s *scene) {
		s.beginWith(10, a)
		op := s.newSync(a, limits.Item{Bucket: db, Return: 5})
		s.do(op, limits.OK)
		s.sync(a, wants(10))
		s.doTwice(op, limits.Stale)
		s.wantHeld(map[limits.Session]int{a: 10})
	}},
	{"no grants before all know of the session", func(s *scene) {
		s.beginWith(10, a, b)
		s.join(c, 10)
		if r := s.sync(c, wants(3)); r.Clear || r.Buckets[db].Held != 0 {
			s.Errorf("%+v", r)
		}
		op := s.newSync(a)
		op.Ack = 0
		r := s.do(op, limits.OK)
		s.wantSessions("members", r.Members, a, b, c)
		s.sync(b)
		if r := s.sync(c, wants(3)); r.Clear {
			s.Error("clear, though a does not know of it")
		}
		if r := s.sync(a); len(r.Members) > 0 {
			s.Errorf("members %q, which it has", r.Members)
		}
		if r := s.sync(c, wants(3)); !r.Clear || r.Buckets[db].Held == 0 {
			s.Errorf("%+v", r)
		}
	}},
	{"a store that was set back does not know, but its sessions do", func(s *scene) {
		for _, later := range []func(*limits.Sync){
			func(op *limits.Sync) { op.Seq++ },      // the session has had a reply that the store has lost
			func(op *limits.Sync) { op.Ack = 1000 }, // the session has a later member list
		} {
			s.beginWith(10, a, b)
			s.sync(a, wants(9))
			op := s.newSync(a, wants(9))
			later(&op)
			s.doAllowingChange(op, limits.Discont)
			s.do(s.newSync(b), limits.Discont)
			s.do(limits.Join{Epoch: s.epoch, Session: c, Config: config}, limits.Discont)
			r := s.do(limits.Recover{Have: s.epoch, Memory: true, Replid: s.store.Replid(s), Tag: "t2", Config: config, Members: []limits.Session{a, b}}, limits.OK)
			if r.Open || r.Epoch.N != s.epoch.N+1 {
				s.Errorf("%+v", r)
			}
			s.epoch = r.Epoch
			s.reassert(a, limits.Counts{db: 5}, limits.OK)
			if r := s.reassert(b, limits.Counts{db: 5}, limits.OK); !r.Open {
				s.Errorf("not open when all have come: %+v", r)
			}
			s.store.Restart(s, Empty)
			clear(s.seq)
		}
	}},
	{"a session that joined before the store was set back", func(s *scene) {
		s.beginWith(10, a)
		op := s.newSync(b)
		op.Ack++
		s.doAllowingChange(op, limits.Discont)
	}},
}

var shareScenarios = []scenario{
	{"equal shares of what all want", func(s *scene) {
		s.beginWith(10, a, b, c)
		s.sync(a, wants(10))
		s.sync(b, wants(10))
		s.sync(c, wants(10))
		s.sync(a, limits.Item{Bucket: db, Return: s.held(a) - 3, Demand: 10})
		s.sync(b, wants(10))
		s.sync(c, wants(10))
		if n := s.held(a) + s.held(b) + s.held(c); n != 10 || s.held(b) < 3 || s.held(c) < 3 {
			s.Errorf("%d, %d, %d", s.held(a), s.held(b), s.held(c))
		}
	}},
	{"a session with too much owes it, and is named to others", func(s *scene) {
		s.beginWith(9, a, b)
		s.sync(a, wants(9))
		r := s.sync(b, wants(9))
		s.wantShare(r, limits.Share{Limit: limits.Limit{Max: 9, Ver: 1}, Unmet: 4, Peers: []limits.Session{a}})
		r = s.sync(a, wants(9))
		s.wantShare(r, limits.Share{Held: 9, Owe: 4, Limit: limits.Limit{Max: 9, Ver: 1}, Unmet: 4})
		r = s.sync(a, limits.Item{Bucket: db, Return: 4, Demand: 9})
		s.wantShare(r, limits.Share{Held: 5, Limit: limits.Limit{Max: 9, Ver: 1}, Free: 4, Unmet: 4, Peers: []limits.Session{b}})
		r = s.sync(b, wants(9))
		s.wantShare(r, limits.Share{Held: 4, Limit: limits.Limit{Max: 9, Ver: 1}})
	}},
	{"the rest goes to the session that has waited longest", func(s *scene) {
		s.beginWith(10, a, b, c)
		ages := map[limits.Session]int64{a: 5, b: 9, c: 7}
		s.sync(a, wants(10))
		for _, m := range []limits.Session{b, c, a} {
			s.sync(m, limits.Item{Bucket: db, Demand: 10, Age: ages[m]})
		}
		s.sync(a, limits.Item{Bucket: db, Return: 7, Demand: 10, Age: 5})
		s.sync(c, limits.Item{Bucket: db, Demand: 10, Age: 7})
		s.sync(b, limits.Item{Bucket: db, Demand: 10, Age: 9})
		s.wantHeld(map[limits.Session]int{a: 3, b: 4, c: 3})
	}},
	{"at most three peers, those with most first", func(s *scene) {
		names := []limits.Session{"p1#/1", "p2#/1", "p3#/1", "p4#/1", "p5#/1"}
		s.beginWith(20, names...)
		for i, n := range []int{1, 3, 3, 6} {
			s.sync(names[i], limits.Item{Bucket: db, Return: 20})
			s.sync(names[i], limits.Item{Bucket: db, Demand: n})
		}
		s.sync(names[4], limits.Item{Bucket: db, Return: 20})
		for i := range 4 {
			s.sync(names[i], wants(0))
		}
		r := s.sync(names[4], wants(20))
		if p := r.Buckets[db].Peers; len(p) != 3 || p[0] != names[3] {
			s.Errorf("peers %q, holdings %+v", p, s.do(limits.List{}, limits.OK).Sessions)
		}
	}},
	{"ahead of need, less as the free slots do", func(s *scene) {
		s.beginWith(100, a, b)
		s.sync(a, limits.Item{Bucket: db, Return: 100})
		r := s.sync(b, limits.Item{Bucket: db, Return: 100, Demand: 2, Ahead: 60})
		if got := r.Buckets[db].Held; got < 50 || got > 75 {
			s.Errorf("%+v", r.Buckets[db])
		}
	}},
	{"a limit that was lowered", func(s *scene) {
		s.beginWith(10, a, b)
		s.sync(a, wants(5))
		s.sync(b, wants(5))
		s.do(limits.Declare{Epoch: s.epoch, Session: a, No: 1, Declared: limits.Counts{db: 4}, Change: true}, limits.OK)
		r := s.sync(a, wants(5))
		s.wantShare(r, limits.Share{Held: 5, Owe: 3, Limit: limits.Limit{Max: 4, Ver: 2}, Free: -6, Conflict: true})
	}},
}
