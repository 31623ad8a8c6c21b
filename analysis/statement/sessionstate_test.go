package statement

import (
	"os"
	"strings"
	"testing"
)

// stateLine is a line of testdata/sessionstate.txt.
type stateLine struct{ entry, does, sample, undo, observe, why string }

func stateLines(t testing.TB) []stateLine {
	t.Helper()
	data, err := os.ReadFile("testdata/sessionstate.txt")
	if err != nil {
		t.Fatal(err)
	}
	var all []stateLine
	for i, l := range strings.Split(string(data), "\n") {
		if l == "" || l[0] == '#' || l[0] == '[' {
			continue
		}
		f := strings.Split(l+" ", " | ")
		if len(f) != 6 {
			t.Fatalf("line %d has %d fields: %s", i+1, len(f), l)
		}
		for k := range f {
			if f[k] = strings.TrimSpace(f[k]); f[k] == "-" {
				f[k] = ""
			}
		}
		all = append(all, stateLine{f[0], f[1], f[2], f[3], f[4], f[5]})
	}
	return all
}

// Every entry of the T-SQL reference that concerns session state is analyzed as the table specifies,
// and its undo statement unpins the client.
func TestSessionState(t *testing.T) {
	base := LoginDefaults(true)
	base.language, base.database = "us_english", "app1"
	const reads = ReadsLast | ReadsScopeIdentity | ReadsRemembered
	for _, l := range stateLines(t) {
		t.Run(l.entry, func(t *testing.T) {
			var st State
			v := batch(l.sample)
			begins := v.Effects&Begins != 0
			open := begins && l.does == "transaction" && l.undo != ""
			st.Apply(&v, Outcome{IsOpen: open, RolledBack: v.Effects&RollsBack != 0})
			pins, changed := pinsOf(&st), st.Settings != Settings{}
			does, reason, _ := strings.Cut(l.does, " ")
			if does != "pins" && pins != "" {
				t.Errorf("pins: %s", pins)
			}
			if does != "followed" && does != "pins" && changed {
				t.Errorf("changes settings: %s", formatVerdict(&v, 0))
			}
			ok := true
			switch does {
			case "followed":
				sql, replayed := Replay(Settings{}, st.Settings, base)
				ok = replayed && sql != ""
			case "pins":
				ok = len(st.Pins()) > 0
				for _, p := range st.Pins() {
					ok = ok && p.Reason.String() == reason
				}
			case "reads":
				ok = v.Effects&reads != 0
			case "leaves":
				ok = v.Effects&Unseen != 0
			case "transaction":
				ok = v.Effects&Transactions != 0
			case "nothing":
				ok = v.Effects&reads == 0 && v.Effects&Unseen == 0
			default:
				t.Fatalf("%q is nothing that a node does", l.does)
			}
			if !ok {
				t.Errorf("%s: want %s, got %q", l.sample, l.does, formatVerdict(&v, ^Effects(0)))
			}
			if l.undo != "" {
				u := Judge{}.Batch(u16(l.undo), true, st.Settings)
				st.Apply(&u, Outcome{WasOpen: open, RolledBack: u.Effects&RollsBack != 0})
				if st.Pinned() {
					t.Errorf("after %s: %s", l.undo, pinsOf(&st))
				}
			}
			if l.observe != "" {
				if o := batch(l.observe); !o.Harmless() {
					t.Errorf("%s is not harmless: %s", l.observe, formatVerdict(&o, ^Effects(0)))
				}
			}
		})
	}
}
