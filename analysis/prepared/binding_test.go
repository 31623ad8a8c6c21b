package prepared

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestHandleIsBoundToItsContext(t *testing.T) {
	after := func(sql string) statement.Settings {
		return statement.Judge{}.Batch(tds.AppendUTF16(nil, sql), true, statement.Settings{}).Settings
	}
	var initial statement.Settings
	for name, tc := range map[string]struct {
		odbc    bool
		now     statement.Settings
		refused bool
	}{
		"another database":        {true, initial.WithDatabase("other"), true},
		"the login's database":    {true, initial.WithDatabase("APP"), false},
		"unknown database":        {true, initial.Forget(1 << statement.Database), false},
		"ANSI_NULLS":              {true, after("SET ANSI_NULLS OFF"), true},
		"QUOTED_IDENTIFIER":       {true, after("SET QUOTED_IDENTIFIER OFF"), true},
		"the login's value":       {true, after("SET ANSI_NULLS ON"), false},
		"unknown value":           {true, initial.Forget(1 << statement.AnsiNulls), false},
		"login's value not known": {false, after("SET ANSI_NULLS ON"), false},
		"another option":          {true, after("SET ANSI_WARNINGS OFF"), false},
	} {
		t.Run(name, func(t *testing.T) {
			s, one, _ := rig(t, Limits{})
			c, login := newClient(t, s), statement.LoginDefaults(tc.odbc).WithDatabase("app")
			c.handles.Bind(&initial, &login)
			h := oneHandle(t, c.do(one, prepare("SELECT 1")))
			run := func(now *statement.Settings, refused bool, number int32) {
				t.Helper()
				c.handles.Bind(now, &login)
				var want []int32
				if refused {
					want = []int32{number}
				}
				one.ran = nil
				if a := c.do(one, execute(h, 1)); !slices.Equal(a.errors, want) || (len(one.ran) == 0) != refused {
					t.Errorf("errors %v, want %v; ran %q", a.errors, want, one.ran)
				}
			}
			run(&tc.now, tc.refused, errInvalidHandle)
			c.tran = 7 // in a transaction the call is relayed, and the server rejects the handle
			run(&tc.now, tc.refused, errUnknownHandle)
			run(&initial, false, 0)
			c.tran = 0
			c.handles.Bind(&tc.now, &login)
			if a := c.do(one, unprepare(h)); len(a.errors) != 0 || c.handles.Len() != 0 {
				t.Errorf("sp_unprepare: %+v, %d handles left", a, c.handles.Len())
			}
		})
	}
}
