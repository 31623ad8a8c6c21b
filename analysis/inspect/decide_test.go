package inspect

import (
	"reflect"
	"strings"
	"testing"
)

func TestDecision(t *testing.T) {
	for _, c := range []struct {
		name             string
		rows             string
		strict, ignoring State
	}{
		{"nothing", "t51 7 0 0 0 0 0 0 0 0 0", Empty, Empty},
		{"log records", "t51 7 1 0 0 0 0 0 0 0 0", NotEmpty, NotEmpty},
		{"log records in tempdb", "t51 7 0 1 0 0 0 0 0 0 0", NotEmpty, Empty},
		{"locks", "t51 7 0 0 1 0 0 0 0 0 0", NotEmpty, NotEmpty},
		{"locks in tempdb", "t51 7 0 0 0 1 0 0 0 0 0", NotEmpty, Empty},
		{"a ##table", "t51 7 0 2 0 3 1 0 0 0 0", NotEmpty, NotEmpty},
		{"an application lock in tempdb", "t51 7 0 0 0 1 0 1 0 0 0", NotEmpty, NotEmpty},
		{"a snapshot", "t51 7 0 0 0 0 0 0 1 0 0", NotEmpty, NotEmpty},
		{"distributed", "t51 7 0 0 0 0 0 0 0 1 0", NotEmpty, NotEmpty},
		{"memory-optimized", "t51 7 0 0 0 0 0 0 0 0 1", NotEmpty, NotEmpty},
		{"another session writes", "t52 8 1 0 1 0 0 0 0 0 0,t51 7 0 0 0 0 0 0 0 0 0", Empty, Empty},
		{"another session is bound to it", "t51 7 0 0 0 0 0 0 0 0 0,t52 7 0 0 0 0 0 0 0 1 0", NotEmpty, NotEmpty},
		{"no row", "t52 8 0 0 0 0 0 0 0 0 0", Pending, Pending},
		{"two rows", "t51 7 0 0 0 0 0 0 0 0 0,t51 8 0 0 0 0 0 0 0 0 0", Pending, Pending},
	} {
		r, err := parseReport(strings.Split(c.rows+",.server", ","))
		if strict, ignoring := r.decide(51, false).State, r.decide(51, true).State; err != nil || strict != c.strict || ignoring != c.ignoring {
			t.Errorf("%s: %v, and %v without tempdb; want %v and %v; error %v", c.name, strict, ignoring, c.strict, c.ignoring, err)
		}
	}
	if fields, parsed := reflect.TypeFor[Counts]().NumField(), len(new(Counts).fields()); fields != parsed {
		t.Errorf("%d of %d counts are parsed", parsed, fields)
	}
}

func TestMalformedResultIsRejected(t *testing.T) {
	const good = "t51 7 0 0 0 0 0 0 0 0 0"
	for _, rows := range [][]string{
		nil,
		{good},
		{good, "."},
		{".server", good},
		{good, ".server", ".server"},
		{good, "", ".server"},
		{good + " 0", ".server"},
		{"t51 7 0 0 0 0 0 0 0 0", ".server"},
		{"t51 7  0 0 0 0 0 0 0 0", ".server"},
		{"t51 7 -1 0 0 0 0 0 0 0 0", ".server"},
		{"t65587 7 0 0 0 0 0 0 0 0 0", ".server"},
		{"t51  0 0 0 0 0 0 0 0 0", ".server"},
	} {
		if r, err := parseReport(rows); err == nil || r.decide(51, true).State != Pending {
			t.Errorf("%q was accepted", rows)
		}
	}
}

func FuzzParseReport(f *testing.F) {
	f.Add("t51 7 0 0 0 0 0 0 0 0 0\n.server")
	f.Add("s51 7\nt51 7 0 1 0 1 1 1 0 0 0\n.server")
	f.Fuzz(func(t *testing.T, text string) {
		rows := strings.Split(text, "\n")
		if r, err := parseReport(rows); err != nil && r.decide(51, true).State != Pending {
			t.Error("a malformed result gave an answer")
		}
		if server, err := selfChecks()[0].verify(rows); (err == nil) == (server == "") {
			t.Errorf("server %q with error %v", server, err)
		}
	})
}
