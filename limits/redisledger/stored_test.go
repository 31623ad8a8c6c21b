package redisledger

import (
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.

// openReleased returns a ledger with the hash that a release wrote, and its epoch.
func (s *server) openReleased(t *testing.T, release string) (*store, limits.Epoch) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + release + "/ledger.json")
	if err != nil {
		t.Fatal(err)
	}
	var fields map[string]string
	if err := json.Unmarshal(text, &fields); err != nil {
		t.Fatal(err)
	}
	var meta struct{ Replid string }
	if err := json.Unmarshal([]byte(fields["meta"]), &meta); err != nil {
		t.Fatal(err)
	}
	st := s.open(t, release)
	for name, value := range fields { // with another server's replication ID, the ledger would begin a recovery
		fields[name] = strings.ReplaceAll(value, meta.Replid, st.replid)
	}
	if err := s.client.HSet(t.Context(), st.key, fields).Err(); err != nil {
		t.Fatal(err)
	}
	return st, limits.Epoch{N: 1, Tag: "t1"}
}

func TestReleasedLedgerOpens(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		// The session a has demanded 6 of 10 slots, and b 2. In 0.19.0, 5 and 1 of those are fixed.
		for release, fixed := range map[string]bool{"0.1.0": false, "0.19.0": true} {
			st, epoch := s.openReleased(t, release)
			list := st.Do(t, limits.List{})
			if list.Status != limits.OK || !list.Open || list.Epoch != epoch || list.Config != "c1" || len(list.Sessions) != 2 {
				t.Fatalf("%s: %+v", release, list)
			}
			for session, held := range map[limits.Session]int{"a": 6, "b": 4} {
				got := list.Sessions[session]
				if got.Held["db"] != held || got.Renewals != 2 || !got.Clear || !maps.Equal(got.Pins, map[string]string{"node-1": "boot1"}) {
					t.Errorf("%s: session %s is %+v", release, session, got)
				}
			}
			if repeated := st.Do(t, limits.Sync{Epoch: epoch, Session: "a", Seq: 2}); repeated.Buckets["db"].Held != 6 {
				t.Errorf("%s: the stored reply is %+v", release, repeated)
			}
			joined := st.Do(t, limits.Join{Epoch: epoch, Session: "c", Config: "c1", Declared: limits.Counts{"db": 10, "other": 4}})
			if db, other := joined.Buckets["db"], joined.Buckets["other"]; db.Limit.Max != 10 || db.Free != 0 || other.Limit.Max != 4 || other.Free != 4 {
				t.Errorf("%s: a new session finds %+v", release, joined)
			}
			if account := s.client.HGet(t.Context(), st.key, "a:a").Val(); strings.Contains(account, `"fixed":{"db":5}`) != fixed {
				t.Errorf("%s: the account of a is now %s", release, account)
			}
			st.Do(t, limits.Leave{Session: "a"})
			after := st.Do(t, limits.Sync{Epoch: epoch, Session: "b", Seq: 3, Ack: joined.Version, Items: []limits.Item{{Bucket: "db", Demand: 20}}})
			if after.Buckets["db"].Held != 10 {
				t.Errorf("%s: after a has left, b gets %+v", release, after)
			}
		}
	})
}

// Of 10 slots, the session a holds 6 fixed ones and asks for 2 spare ones. The session b holds 4, and has a turn.
func TestReleasedUsageOpens(t *testing.T) {
	onBothServers(t, func(t *testing.T, s *server) {
		st, epoch := s.openReleased(t, "0.20.0")
		got := st.Do(t, limits.Declare{Epoch: epoch, Session: "a", No: 1, Declared: limits.Counts{"db": 10}}).Buckets["db"]
		if got.Held != 6 || got.Unmet != 0 || got.Owe != 1 {
			t.Errorf("a has %+v, want its fair share of 6, and one slot recalled for the turn of b", got)
		}
	})
}
