package status

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
)

func TestSearchMatches(t *testing.T) {
	t.Parallel()
	c := session.Info{
		ID: 100123, BackendPID: 57, Bucket: "sql-10", Database: "Tenant_4711", User: "MÜLLER", Host: "pc\n7",
		App: "Microsoft SQL Server Management Studio - Query", Client: "10.0.0.11:50123",
	}
	for s, want := range map[Search]string{
		{"management studio", "", 0}: "part", {"4711", "", 0}: "part", {"üll", "user", 0}: "part", {`c\n`, "host", 0}: "part", {"10.0.", "", 0}: "part", {"501", "address", 0}: "part",
		{"tenant_4711", "", 0}: "whole", {"57", "", 0}: "whole", {"100123", "client", 0}: "whole", {"10.0.0.0/24", "", 0}: "whole", {"SQL-10", "bucket", 0}: "whole",
		{"studio", "user", 0}: "", {"5", "spid", 0}: "", {"123", "", 0}: "", {"10.0.0.1", "", 0}: "", {"sql-1", "bucket", 0}: "", {"sql-10", "", 0}: "", {"%", "", 0}: "", {"t.*", "", 0}: "",
	} {
		got := ""
		if whole, part := s.matchers(); whole(c) {
			got = "whole"
		} else if part(c) {
			got = "part"
		}
		if err := s.Check(); got != want || err != nil {
			t.Errorf("%+v matches %q, want %q; error %v", s, got, want, err)
		}
	}
	for _, s := range []Search{{}, {"x", "", maxSearchRows + 1}, {"x", "node", 0}, {"x", "spid", 0}, {strings.Repeat("x", maxSearchText+1), "", 0}} {
		if s.Check() == nil {
			t.Errorf("%.20q in %q is accepted", s.Text, s.Field)
		}
	}
}

func TestSearchIgnoresAccentsAndTypography(t *testing.T) {
	t.Parallel()
	for names, want := range map[[2]string]bool{
		{"jose", "JOSÉ-PC"}: true, {"jose\u0301", "JOSÉ-PC"}: true, {"josé", "JOSE\u0301-PC"}: true, {"josé–pc", "JOSE-PC"}: true,
		{"tom’s", "Tom's"}: true, {"tom's", "Tom’s"}: true, {"ｐｃ", "PC-7"}: true, {"\u0301", "PC-7"}: false, {"josa", "JOSÉ-PC"}: false,
	} {
		if _, part := (Search{Text: names[0]}).matchers(); part(session.Info{Host: names[1]}) != want {
			t.Errorf("%q: want %v", names, want)
		}
	}
}
