package redisledger

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/limits"
)

// onBothServers runs a test on an embedded Redis and on an installed one.
func onBothServers(t *testing.T, test func(t *testing.T, s *server)) {
	t.Run("embedded", func(t *testing.T) { test(t, startEmbedded(t)) })
	t.Run("redis-server", func(t *testing.T) { test(t, startInstalled(t)) })
}

// everyOp returns one op of each kind, as a session that has joined would send it.
func everyOp(e limits.Epoch, replid string) []limits.Op {
	return []limits.Op{
		limits.Hello{},
		limits.Join{Epoch: e, Session: "b", Declared: limits.Counts{"db": 5}},
		limits.Sync{Epoch: e, Session: "a", Seq: 2, Items: []limits.Item{{Bucket: "db", Demand: 3}}},
		limits.Sync{Epoch: e, Session: "a", Seq: 1},
		limits.Reassert{Epoch: e, Session: "a", Seq: 2, Owned: limits.Counts{"db": 3}},
		limits.Recover{Have: limits.Epoch{N: 9}, Replid: replid, Tag: "t"},
		limits.Close{Epoch: e, Missing: []limits.Session{"a"}},
		limits.Reap{Epoch: e, Session: "a"},
		limits.Leave{Session: "a"},
		limits.Declare{Epoch: e, Session: "a", No: 1, Declared: limits.Counts{"db": 5}},
		limits.List{},
	}
}

func TestKeyOfAnotherType(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st := s.open(t, "f")
		if err := s.client.Set(t.Context(), st.key, "mine", 0).Err(); err != nil {
			t.Fatal(err)
		}
		for _, op := range everyOp(limits.Epoch{N: 1}, st.replid) {
			if r := st.Do(t, op); r.Status != limits.WrongType || r.Replid != st.replid {
				t.Errorf("%T: %+v", op, r)
			}
		}
		if v := s.client.Get(t.Context(), st.key).Val(); v != "mine" {
			t.Errorf("the key holds %q", v)
		}
	})
}

// seedLedger creates an open ledger in which session a owns 5 slots of the bucket db.
func seedLedger(t *testing.T, st *store) limits.Epoch {
	t.Helper()
	e := st.Do(t, limits.Recover{Replid: st.replid, Tag: "t1", Open: true}).Epoch
	st.Do(t, limits.Join{Epoch: e, Session: "a", Declared: limits.Counts{"db": 5}})
	if r := st.Do(t, limits.Sync{Epoch: e, Session: "a", Seq: 1, Items: []limits.Item{{Bucket: "db", Demand: 3}}}); r.Buckets["db"].Held != 5 {
		t.Fatalf("%+v", r)
	}
	return e
}

func TestLedgerOfAnotherVersion(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st := s.open(t, "f")
		e := seedLedger(t, st)
		newer := `{"format":2,"what":["is",{"this":"?"}]}`
		if err := s.client.HSet(t.Context(), st.key, "meta", newer).Err(); err != nil {
			t.Fatal(err)
		}
		before := s.client.HGetAll(t.Context(), st.key).Val()
		for _, op := range everyOp(e, st.replid) {
			_, err := st.ledger.Do(t.Context(), op)
			var format *formatError
			if !errors.As(err, &format) || format.Found != "2" || format.Known != "1" {
				t.Errorf("%T: %v", op, err)
			}
		}
		unchanged(t, st, before)
	})
}

func unchanged(t *testing.T, st *store, before map[string]string) {
	t.Helper()
	after := st.client.HGetAll(t.Context(), st.key).Val()
	if len(after) != len(before) {
		t.Errorf("%d fields, were %d", len(after), len(before))
	}
	for f, v := range before {
		if after[f] != v {
			t.Errorf("field %q became %q", f, after[f])
		}
	}
}

func TestDamagedFields(t *testing.T) {
	texts := []string{"", "x", "[", "{", "7", "null", `"text"`, "{}", "[1]", `[1,2,3,4,5,6,7]`, `{"format":1}`, "\x00\xff", `[5,1` + "\n" + `,"a","many",0,0,0` + "\n]", `{"seq":"1"}`, `{"seq":{}}`, `[{"a":1}]`, strings.Repeat("[", 2000)}
	onBothServers(t, func(t *testing.T, s *server) {
		texts := texts
		if s.slow {
			texts = texts[:4]
		}
		st := s.open(t, "f")
		e := seedLedger(t, st)
		whole := s.client.HGetAll(t.Context(), st.key).Val()
		failed := map[string]int{}
		damage := func(field, text string) map[string]string {
			t.Helper()
			if err := s.client.Del(t.Context(), st.key).Err(); err != nil {
				t.Fatal(err)
			}
			if err := s.client.HSet(t.Context(), st.key, whole).Err(); err != nil {
				t.Fatal(err)
			}
			if err := s.client.HSet(t.Context(), st.key, field, text).Err(); err != nil {
				t.Fatal(err)
			}
			return s.client.HGetAll(t.Context(), st.key).Val()
		}
		for _, field := range []string{"meta", "a:a", "r:a", "b:db", "members", "known"} {
			for _, text := range texts {
				for _, op := range everyOp(e, st.replid) {
					damaged := damage(field, text)
					if _, err := st.ledger.Do(t.Context(), op); err != nil {
						failed[field]++
						unchanged(t, st, damaged)
					}
				}
			}
		}
		for _, field := range []string{"meta", "a:a", "r:a", "b:db", "members", "known"} {
			if failed[field] == 0 {
				t.Errorf("field %s: %d errors", field, failed[field])
			}
		}
		t.Log(failed)
	})
}

func TestDamageIsNamed(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st := s.open(t, "f")
		e := seedLedger(t, st)
		for _, c := range []struct {
			field, text string
			op          limits.Op
		}{
			{"meta", "{", limits.Hello{}},
			{"meta", `{"format":1}`, limits.Hello{}},
			{"a:a", "nothing", limits.Sync{Epoch: e, Session: "a", Seq: 2}},
			{"a:a", "{}", limits.Leave{Session: "a"}},
			{"b:db", "[1,2,3]", limits.Sync{Epoch: e, Session: "a", Seq: 2, Items: []limits.Item{{Bucket: "db"}}}},
			{"members", "5", limits.List{}},
			{"known", "x", limits.List{}},
		} {
			was := s.client.HGet(t.Context(), st.key, c.field).Val()
			if err := s.client.HSet(t.Context(), st.key, c.field, c.text).Err(); err != nil {
				t.Fatal(err)
			}
			_, err := st.ledger.Do(t.Context(), c.op)
			if !errors.Is(err, errData) || !strings.Contains(err.Error(), `"`+c.field+`"`) {
				t.Errorf("field %s = %s: %v", c.field, c.text, err)
			}
			if was == "" {
				s.client.HDel(t.Context(), st.key, c.field)
			} else if err := s.client.HSet(t.Context(), st.key, c.field, was).Err(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// A hash without its "meta" field is an empty ledger, and the next ledger inherits none
// of its data.
func TestHeadIsGone(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st := s.open(t, "f")
		e := seedLedger(t, st)
		if err := s.client.HDel(t.Context(), st.key, "meta").Err(); err != nil {
			t.Fatal(err)
		}
		if err := s.client.HSet(t.Context(), st.key, "b:bad", "{").Err(); err != nil {
			t.Fatal(err)
		}
		if r := st.Do(t, limits.Hello{}); r.Status != limits.Empty {
			t.Fatalf("%+v", r)
		}
		r := st.Do(t, limits.Recover{Have: e, Replid: st.replid, Tag: "t2"})
		if l := st.Do(t, limits.List{}); r.Epoch.N != 2 || len(l.Sessions)+len(l.Missing) > 0 {
			t.Fatalf("%+v, %+v", r, l)
		}
		if fields := s.client.HKeys(t.Context(), st.key).Val(); len(fields) != 2 {
			t.Errorf("fields %q", fields)
		}
	})
}

func TestScriptsAreForgotten(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st := s.open(t, "f")
		for range 3 {
			if err := s.client.ScriptFlush(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
			if r := st.Do(t, limits.Hello{}); r.Status != limits.Empty {
				t.Fatalf("%+v", r)
			}
		}
	})
}

func TestManyBucketsAndSessions(t *testing.T) {
	s := startInstalled(t)
	st := s.open(t, "f")
	e := st.Do(t, limits.Recover{Replid: st.replid, Tag: "t1", Open: true}).Epoch
	declared := limits.Counts{}
	for _, i := range items(3000, 1) {
		declared[i.Bucket] = 7
	}
	st.Do(t, limits.Join{Epoch: e, Session: "a", Declared: declared})
	if r := st.Do(t, limits.Sync{Epoch: e, Session: "a", Seq: 1, Items: items(3000, 2)}); len(r.Buckets) != 3000 {
		t.Fatalf("%d buckets", len(r.Buckets))
	}
	if l := st.Do(t, limits.List{}); len(l.Sessions["a"].Held) != 3000 {
		t.Fatalf("%d buckets held", len(l.Sessions["a"].Held))
	}
	st.Do(t, limits.Leave{Session: "a"})
}

func TestNoAnswer(t *testing.T) {
	var status []string
	l, err := Open(Config{Addrs: []string{"127.0.0.1:1"}, Key: Key("f"), Observe: func(op, st string, took time.Duration) {
		status = append(status, op+" "+st)
		if took <= 0 {
			t.Errorf("%s took %s", op, took)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if _, err := l.Do(t.Context(), limits.Hello{}); err == nil {
		t.Error("an answer from nobody")
	}
	s := startEmbedded(t)
	quick, err := Open(Config{Addrs: []string{s.addr}, Key: Key("f"), Observe: func(op, st string, _ time.Duration) { status = append(status, op+" "+st) }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = quick.Close() }()
	if _, err := quick.Do(t.Context(), limits.List{}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := quick.Do(ctx, limits.List{}); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	if got := strings.Join(status, ", "); got != "hello ERROR, list EMPTY, list ERROR" {
		t.Error(got)
	}
}

func TestNumbersOutOfRange(t *testing.T) {
	s := startEmbedded(t)
	st := s.open(t, "f")
	e := seedLedger(t, st)
	for _, op := range []limits.Op{
		limits.Sync{Epoch: e, Session: "a", Seq: 1 << 60},
		limits.Sync{Epoch: e, Session: "a", Seq: 5, Ack: 1 << 60},
		limits.Sync{Epoch: e, Session: "a", Seq: 5, Items: []limits.Item{{Bucket: "db", Age: -1 << 62}}},
		limits.Sync{Epoch: e, Session: "a", Seq: 5, Items: []limits.Item{{Bucket: "db", Moves: []limits.Move{{N: 1 << 40}}}}},
		limits.Sync{Epoch: e, Session: "a", Seq: 5, Items: []limits.Item{{Bucket: "db", Fixed: 1 << 40}}},
		limits.Recover{Have: limits.Epoch{N: 1<<64 - 1}},
		limits.Join{Epoch: e, Session: "c", Declared: limits.Counts{"db": -1 << 62}},
		limits.Reassert{Epoch: e, Owned: limits.Counts{"db": 1 << 30}},
		limits.Reassert{Epoch: e, Limits: map[string]limits.Limit{"db": {Ver: 1 << 63}}},
		limits.Close{Epoch: e, Booked: map[limits.Session]limits.Counts{"a": {"db": 1 << 62}}},
		limits.Reap{Epoch: e, Renewals: 1 << 60},
		limits.Declare{Epoch: e, Session: "a", No: 1 << 60},
	} {
		if _, err := st.ledger.Do(t.Context(), op); !errors.Is(err, errRange) {
			t.Errorf("%T: %v", op, err)
		}
	}
}

// Fixed slots affect only fairness, so a damaged number fails no call.
func TestDamagedFixedSlots(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		for _, text := range []string{`7`, `null`, `"x"`, `[1]`, `{"db":"x"}`, `{"db":-4}`, `{"db":1.5}`, `{"db":1e300}`, `{"db":{}}`} {
			st := s.open(t, text)
			e := seedLedger(t, st)
			account := s.client.HGet(t.Context(), st.key, "a:a").Val()
			if err := s.client.HSet(t.Context(), st.key, "a:a", `{"fixed":`+text+`,`+account[1:]).Err(); err != nil {
				t.Fatal(err)
			}
			st.Do(t, limits.Join{Epoch: e, Session: "b", Declared: limits.Counts{"db": 5}})
			r := st.Do(t, limits.Sync{Epoch: e, Session: "b", Seq: 1, Items: []limits.Item{{Bucket: "db", Demand: 9}}})
			if got := r.Buckets["db"]; r.Status != limits.OK || got.Held != 0 || got.Unmet < 2 {
				t.Errorf("%s: %+v", text, r)
			}
			if r := st.Do(t, limits.Sync{Epoch: e, Session: "a", Seq: 2}); r.Status != limits.OK {
				t.Errorf("%s: %+v", text, r)
			}
		}
	})
}

// A bucket's usage affects only fairness too.
func TestDamagedUsage(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		line := func(numbers string) string { return "[0\n,\"a\"," + numbers + "\n]" }
		for _, text := range []string{`7`, `null`, `x`, `{}`, `[0,null]`, line(`0`), line(`0,"x",0,0,0`), line(`0,-4,-4,-4,-4`), line(`0,1e300,1e300,{},0`)} {
			st := s.open(t, text)
			e := seedLedger(t, st)
			st.Do(t, limits.Join{Epoch: e, Session: "b", Declared: limits.Counts{"db": 5}})
			for seq := range uint64(2) {
				if err := s.client.HSet(t.Context(), st.key, "u:db", text).Err(); err != nil {
					t.Fatal(err)
				}
				r := st.Do(t, limits.Sync{Epoch: e, Session: "b", Seq: seq + 1, Items: []limits.Item{{Bucket: "db", Demand: 9, Patience: 1000}}})
				if got := r.Buckets["db"]; r.Status != limits.OK || got.Held != 0 || got.Unmet < 2 {
					t.Errorf("%s: %+v", text, r)
				}
			}
		}
	})
}

// A Sync would fail on, or replace, any of the damaged fields that it decoded.
func TestSyncReadsNoOtherBucket(t *testing.T) {
	s := startInstalled(t)
	st := s.open(t, "f")
	e := fleet(t, st, 3, 3)
	version := st.Do(t, limits.Hello{}).Version
	others := []string{"b:" + bucketName(1), "u:" + bucketName(1), "a:" + string(sessionName(1))}
	for _, field := range others {
		if err := s.client.HSet(t.Context(), st.key, field, "damaged").Err(); err != nil {
			t.Fatal(err)
		}
	}
	r := st.Do(t, limits.Sync{Epoch: e, Session: sessionName(0), Seq: 4, Ack: version, Items: items(1, 100)})
	if got := r.Buckets[bucketName(0)]; got.Held != 4 || got.Unmet != 2 {
		t.Errorf("the full bucket has %+v", r)
	}
	fields := s.client.HGetAll(t.Context(), st.key).Val()
	for _, field := range others {
		if fields[field] != "damaged" {
			t.Errorf("field %s is now %q", field, fields[field])
		}
	}
	if account := fields["a:"+string(sessionName(0))]; strings.Contains(account, "bucket-") {
		t.Errorf("the account grows with the buckets: %s", account)
	}
}
