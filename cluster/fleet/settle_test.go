package fleet

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// Another sibling may still run, or may have crashed with connections that the servers still have.
func TestReclaimSparesUnsettledSiblings(t *testing.T) {
	list := limits.Reply{Missing: []limits.Session{"a#ended/1", "a#other/1", "a#self/1", "a#settled/1"}}
	unsettled := map[string]chan struct{}{"a#ended": make(chan struct{}), "a#other": make(chan struct{})}
	if got := reclaimableSessions(list, "a#ended", "a#self", unsettled); !slices.Equal(got, []limits.Session{"a#ended/1", "a#settled/1"}) {
		t.Errorf("got %v", got)
	}
}

// Without a process of an earlier upgrade, the state file must be the one that older versions choose by themselves.
func TestSuccessorGetsAFreeStateFile(t *testing.T) {
	cfg := configs.Defaults()
	first := statePath(cfg)
	for _, c := range []struct {
		used []string // the old process's suffix is the first
		want string
	}{
		{[]string{""}, ".2"},
		{[]string{".2"}, ""},
		{[]string{".3"}, ""},
		{[]string{".2", ""}, ".3"},
		{[]string{".3", ""}, ".2"},
		{[]string{".3", ".2"}, ""},
	} {
		o := Offer{StateFile: first + c.used[0]}
		for _, suffix := range c.used[1:] {
			o.Earlier = append(o.Earlier, Sibling{StateFile: first + suffix})
		}
		if got := strings.TrimPrefix(o.freeStatePath(cfg), first); got != c.want {
			t.Errorf("with %q in use: got %q, want %q", c.used, got, c.want)
		}
	}
}
