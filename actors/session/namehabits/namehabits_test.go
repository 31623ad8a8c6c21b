package namehabits

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
)

func TestHabitsOnlyGrow(t *testing.T) {
	learned := 0
	table := Table{Learned: func() { learned++ }}
	group := OfApplication("shop", "till")
	for _, values := range []statement.LoginValues{0, statement.LoginHostName, statement.LoginHostName, statement.LoginAppName} {
		table.Learn(Entry{Group: group, Habit: Habit{Ahead: values}})
	}
	if got := table.Of(group); got != (Habit{Ahead: statement.LoginNames}) || learned != 2 {
		t.Errorf("%+v after %d notices", got, learned)
	}
	for _, other := range []Group{OfApplication("shopt", "ill"), OfApplication("", "till"), InUnreadableCode("till")} {
		if got := table.Of(other); got != (Habit{}) {
			t.Errorf("another group has %+v", got)
		}
	}
}

func TestFullTablesAgreeOnTheNewestHabits(t *testing.T) {
	var entries []Entry
	for i := range MaxGroups + 100 {
		entries = append(entries, Entry{Group(i), Habit{Ahead: statement.LoginHostName}, int64(i)})
	}
	var a, b Table
	a.Merge(entries[:MaxGroups])
	b.Merge(entries[MaxGroups:])
	if a.Digest() == b.Digest() {
		t.Error("different tables have the same digest")
	}
	a.Merge(b.Entries())
	b.Merge(entries[:MaxGroups])
	want := entries[100:]
	slices.Reverse(want)
	if !slices.Equal(a.Entries(), want) || !slices.Equal(b.Entries(), want) || a.Digest() != b.Digest() {
		t.Errorf("the tables have %d and %d entries", len(a.Entries()), len(b.Entries()))
	}
}
