package recovery

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func keys(t testing.TB, fleet string, secrets ...string) *Keys {
	t.Helper()
	var all [][]byte
	for _, s := range secrets {
		all = append(all, []byte(s))
	}
	k, err := NewKeys(fleet, all...)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

var alice = Login{Bucket: "b1", User: "alice", Password: "secret", Database: "app1"}

func carried(t testing.TB, b Bound, session []byte) tds.RecoveryData {
	t.Helper()
	states, err := b[0].Seal(session, Initial())
	if err != nil {
		t.Fatal(err)
	}
	return tds.RecoveryData{Initial: tds.RecoveryRecord{States: states}}
}

func TestASessionIsGoodForItsLoginAlone(t *testing.T) {
	d := carried(t, keys(t, "east", "one").Bind(alice), []byte("state"))
	bob, changed, other, moved := alice, alice, alice, alice
	bob.User, changed.Password, other.Database, moved.Bucket = "bob", "secret2", "app2", "b2"
	shifted := Login{Bucket: "b1a", User: "lice", Password: "secret", Database: "app1"}
	for name, tc := range map[string]struct {
		keys  *Keys
		login Login
		ok    bool
	}{
		"the same":                        {keys(t, "east", "one"), alice, true},
		"after the key has changed":       {keys(t, "east", "two", "one"), alice, true},
		"after the old key has gone":      {keys(t, "east", "two"), alice, false},
		"another fleet":                   {keys(t, "west", "one"), alice, false},
		"another user":                    {keys(t, "east", "one"), bob, false},
		"another password":                {keys(t, "east", "one"), changed, false},
		"another database":                {keys(t, "east", "one"), other, false},
		"another bucket":                  {keys(t, "east", "one"), moved, false},
		"names that run into one another": {keys(t, "east", "one"), shifted, false},
	} {
		got, err := tc.keys.Bind(tc.login).Open(d)
		if tc.ok != (err == nil && string(got) == "state") || !tc.ok && !errors.Is(err, errForeign) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if keys(t, "east", "") != nil {
		t.Error("there are keys without a secret")
	}
}

func TestSessionsOfAllLengths(t *testing.T) {
	b := keys(t, "east", "one").Bind(alice)
	long := carried(t, b, bytes.Repeat([]byte{1}, 900))
	for n := 0; ; n++ {
		want := bytes.Repeat([]byte{7}, n)
		states, err := b[0].Seal(want, Update())
		if errors.Is(err, errTooLong) {
			if n < 1900 {
				t.Errorf("%d bytes are too many", n)
			}
			break
		} else if err != nil {
			t.Fatal(err)
		}
		// A shorter session state overwrites only some parts of the previous
		// one; the rest are stale.
		d := tds.RecoveryData{Initial: long.Initial, Current: tds.RecoveryRecord{States: states}}
		if got, err := b.Open(d); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%d bytes became %d, %v", n, len(got), err)
		}
		for _, s := range states {
			if len(s.Value) != 128 {
				t.Fatalf("a value of %d bytes", len(s.Value))
			}
		}
	}
}

func TestDamagedSessions(t *testing.T) {
	b := keys(t, "east", "one").Bind(alice)
	whole := carried(t, b, bytes.Repeat([]byte{1}, 150)).Initial.States
	used, partLen := headLen+150+overhead, Initial().partLen
	for at := range used {
		states := slices.Clone(whole)
		v := slices.Clone(states[at/partLen].Value)
		v[at%partLen] ^= 1
		states[at/partLen].Value = v
		if _, err := b.Open(tds.RecoveryData{Initial: tds.RecoveryRecord{States: states}}); !errors.Is(err, errForeign) {
			t.Errorf("with byte %d changed: %v", at, err)
		}
	}
	for _, states := range [][]tds.SessionStateValue{nil, whole[:1], whole[1:], {{ID: Update().firstID, Value: []byte{1}}}} {
		if _, err := b.Open(tds.RecoveryData{Current: tds.RecoveryRecord{States: states}}); !errors.Is(err, errForeign) {
			t.Errorf("%d parts: %v", len(states), err)
		}
	}
}

// mssql-jdbc 10.2 and 11.2 read the lengths in a login response as signed bytes.
func TestInitialStatesFitASignedByte(t *testing.T) {
	b := keys(t, "east", "one").Bind(alice)
	for _, n := range []int{0, 97, 98, 500, maxSealed - headLen - overhead} {
		want := bytes.Repeat([]byte{7}, n)
		d := carried(t, b, want)
		if got, err := b.Open(d); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes became %d, %v", n, len(got), err)
		}
		for _, s := range d.Initial.States {
			if len(s.Value) != 127 || s.ID == 0xFF {
				t.Errorf("state %#x has %d bytes", s.ID, len(s.Value))
			}
		}
	}
}

// The file has the initial states that version 0.19.0 sealed for alice.
func TestStateOfTheLastReleaseRecovers(t *testing.T) {
	data, err := os.ReadFile("testdata/0.19.0.recovery")
	if err != nil {
		t.Fatal(err)
	}
	released, err := tds.DecodeRecoveryData(data)
	if err != nil {
		t.Fatal(err)
	}
	b, old := keys(t, "east", "one").Bind(alice), strings.Repeat("state of 0.19.0;", 12)
	initial := carried(t, b, []byte("initial")).Initial
	update, err := b[0].Seal([]byte("update"), Update())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		initial, current []tds.SessionStateValue
		want             string
	}{
		"login":                             {released.Initial.States, nil, old},
		"update after a rollback":           {initial.States, released.Initial.States, old},
		"update after an upgrade":           {released.Initial.States, update, "update"},
		"recovery kept as an initial state": {slices.Concat(released.Initial.States, initial.States), nil, "initial"},
		"recovery kept as a current state":  {released.Initial.States, initial.States, "initial"},
		"update after that recovery":        {released.Initial.States, slices.Concat(initial.States, update), "update"},
	} {
		got, err := b.Open(tds.RecoveryData{Initial: tds.RecoveryRecord{States: c.initial}, Current: tds.RecoveryRecord{States: c.current}})
		if err != nil || string(got) != c.want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestSeqGoesOn(t *testing.T) {
	d := tds.RecoveryData{
		Initial: tds.RecoveryRecord{States: []tds.SessionStateValue{Tie(1)}},
		Current: tds.RecoveryRecord{States: []tds.SessionStateValue{Tie(77)}},
	}
	if got := LastSeq(d); got != 77 {
		t.Errorf("it goes on from %d", got)
	}
	if got := LastSeq(tds.RecoveryData{}); got != 0 {
		t.Errorf("without one from %d", got)
	}
}

// FuzzOpen checks that Open accepts only sealed sessions.
func FuzzOpen(f *testing.F) {
	b := keys(f, "east", "one", "two").Bind(alice)
	f.Add(carried(f, b, []byte("state")).Append(nil))
	f.Add(carried(f, b, bytes.Repeat([]byte("state"), 200)).Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := tds.DecodeRecoveryData(data)
		if err != nil {
			return
		}
		LastSeq(d)
		if got, err := b.Open(d); err == nil && string(bytes.ReplaceAll(got, []byte("state"), nil)) != "" {
			t.Fatalf("%q was opened", got)
		}
	})
}
