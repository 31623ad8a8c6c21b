package status

import (
	"testing"

	"sluice.internal/sluice.git/actors/session"
)

func TestAddressFilter(t *testing.T) {
	for _, c := range []struct {
		filter, client string
		want           bool
	}{
		{"10.0.0.7", "10.0.0.7:5000", true},
		{"10.0.0.7", "10.0.0.70:5000", false},
		{"10.0.0.7", "[::ffff:10.0.0.7]:5000", true},
		{"10.0.0.7:5000", "10.0.0.7:5000", true},
		{"10.0.0.7:500", "10.0.0.7:5000", false},
		{"10.0.0.0/24", "10.0.0.7:1", true},
		{"10.0.0.0/24", "10.0.1.7:1", false},
		{"FE80::1", "[fe80::1%eth0]:1", true},
		{"::/0", "pipe", false},
	} {
		term, err := NewTerm("address", c.filter)
		if got := (Filter{term}).MatchesClient(session.Info{Client: c.client}); err != nil || got != c.want {
			t.Errorf("%s for %s: %t, %v", c.filter, c.client, got, err)
		}
	}
}

func TestFiltersIgnoreCaseAndPadding(t *testing.T) {
	for _, key := range []string{"database", "user", "app", "host", "bucket"} {
		for _, c := range []struct {
			filter, client string
			want           bool
		}{{"shop", "SHOP    ", true}, {"Shop  ", "shop", true}, {"ação", "AÇÃO ", true}, {"shop", " shop", false}, {"shop", "shop 2", false}} {
			term, err := NewTerm(key, c.filter)
			client := session.Info{Database: c.client, User: c.client, App: c.client, Host: c.client, Bucket: c.client}
			list := NewTable(key)
			list.Add(c.client)
			list.keep(Filter{term})
			if got := (Filter{term}).MatchesClient(client); err != nil || got != c.want || (len(list.Rows) == 1) != c.want {
				t.Errorf("%s = %q for %q: %t, %d rows, %v", key, c.filter, c.client, got, len(list.Rows), err)
			}
		}
	}
}

func TestNamesStayText(t *testing.T) {
	for name, want := range map[any]string{
		`CORP\müller`: `CORP\müller`, "a\r\n\tb\x00": `a\r\n\tb\x00`, "\u009b31m\u202e\u2028": `\u009b31m\u202e\u2028`,
		"@SUM(A1)": "'@SUM(A1)", " -1+2": "' -1+2", "\t=1": `\t=1`, "a;+1": "a;'+1", "a=b": "a=b", int64(-3): "-3",
	} {
		if got := csvCell(name); got != want {
			t.Errorf("%q is %q, want %q", name, got, want)
		}
	}
}
