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
		{"management studio", ""}: "part", {"4711", ""}: "part", {"üll", "user"}: "part", {`c\n`, "host"}: "part", {"10.0.", ""}: "part", {"501", "address"}: "part",
		{"tenant_4711", ""}: "whole", {"57", ""}: "whole", {"100123", "client"}: "whole", {"10.0.0.0/24", ""}: "whole", {"SQL-10", "bucket"}: "whole",
		{"studio", "user"}: "", {"5", "spid"}: "", {"123", ""}: "", {"10.0.0.1", ""}: "", {"sql-1", "bucket"}: "", {"sql-10", ""}: "", {"%", ""}: "", {"t.*", ""}: "",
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
	for _, s := range []Search{{}, {"x", "node"}, {"x", "spid"}, {strings.Repeat("x", maxSearchText+1), ""}} {
		if s.Check() == nil {
			t.Errorf("%.20q in %q is accepted", s.Text, s.Field)
		}
	}
}
