package spidrules

import "testing"

func TestGetsAlias(t *testing.T) {
	for name, tc := range map[string]struct {
		history History
		fetch   Fetch
		want    bool
	}{
		"a program at login":                 {want: true},
		"a program after a table":            {fetch: Fetch{Late: true}},
		"a pinned program":                   {fetch: Fetch{Pinned: true}},
		"code uses the server's ID":          {fetch: Fetch{CodeUsesServerID: true}},
		"silenced":                           {fetch: Fetch{Silenced: true, Late: true, Pinned: true, CodeUsesServerID: true}, want: true},
		"a library":                          {fetch: Fetch{By: Library, Pinned: true, CodeUsesServerID: true}, want: true},
		"a library's text after a table":     {fetch: Fetch{By: Library, Late: true}},
		"a library, raised":                  {fetch: Fetch{By: Library, Raised: true}},
		"a library again":                    {fetch: Fetch{By: Library, HasAlias: true, Late: true, HasServerID: true}, want: true},
		"a program after its library":        {fetch: Fetch{HasAlias: true, Late: true}, want: true},
		"a pinned program after its library": {fetch: Fetch{HasAlias: true, Pinned: true}},
		"a program again":                    {History{FetchedByProgram: true}, Fetch{HasAlias: true, Pinned: true, CodeUsesServerID: true}, true},
		"a tool":                             {fetch: Fetch{By: Tool, Late: true, CodeUsesServerID: true}, want: true},
		"a tool that has the server's ID":    {fetch: Fetch{By: Tool, HasAlias: true, HasServerID: true}},
	} {
		if got := tc.history.GetsAlias(tc.fetch); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
