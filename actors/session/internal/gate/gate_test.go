package gate

import (
	"cmp"
	"net/netip"
	"testing"
)

func TestMatch(t *testing.T) {
	c := Client{User: "Shop", App: "Excel", Database: "app1 ", Others: []Place{{Name: "App2"}}, Address: netip.MustParseAddr("::ffff:10.1.2.3")}
	for p, want := range map[Pause]bool{
		{Database, "APP1"}: true, {Database, "app2"}: true, {Database, "app"}: false, {Database, "Shop"}: false,
		{User, "shop "}: true, {User, "app1"}: false, {Application, "excel"}: true,
		{Address, "10.1.2.3"}: true, {Address, "10.1.9.9/16"}: true, {Address, "10.1.2.30"}: false, {Address, "::/0"}: false,
	} {
		s := NewSet(p)
		if got, ok := s.Match(&c); ok != want || ok && got != p {
			t.Errorf("%v: %v, %v", p, got, ok)
		}
	}
}

func TestElsewhere(t *testing.T) {
	m := func(database string) string {
		return cmp.Or(map[string]string{"mine": "a", "theirs": "b", "Master": "b"}[database], "default")
	}
	for p, want := range map[Place][3]bool{
		{Name: "mine"}: {}, {Name: "theirs"}: {false, true, true}, {Name: "Master", Local: true}: {},
		{Name: "logs"}: {false, false, true}, {Name: "delisted", Local: true}: {true, true, true},
	} {
		for i, e := range []Evidence{{}, {Placed: true}, {Recorded: true}} {
			if _, moved := p.Elsewhere(m, "a", e); moved != want[i] {
				t.Errorf("%v with %+v: moved is %v", p, e, moved)
			}
		}
	}
}

func TestHome(t *testing.T) {
	home := Home{Bucket: "new", Server: "sql2"}
	for name, c := range map[string]struct {
		routed, current Home
		want            bool
	}{
		"same":                     {home, home, true},
		"stale":                    {Home{Bucket: "old", Server: "sql1"}, home, false},
		"stale without the bucket": {Home{Bucket: "old", Server: "sql1"}, Home{}, false},
		"no route":                 {Home{}, home, false},
		"failed over":              {Home{Bucket: "NEW", Server: "sql3"}, Home{Bucket: "NEW", Server: "sql3"}, true},
		"renamed":                  {Home{Bucket: "newer", Server: "sql2"}, Home{}, true},
		"second bucket":            {Home{Bucket: "twin", Server: "sql3"}, Home{Bucket: "new", Server: "sql3"}, true},
		"address reused":           {Home{Bucket: "other", Server: "sql2"}, Home{Bucket: "new", Server: "sql3"}, false},
	} {
		if got := home.Holds(c.routed, c.current); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
