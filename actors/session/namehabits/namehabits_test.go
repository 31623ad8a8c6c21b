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

func TestProcessesOfOneApplicationShareTheHabitForTables(t *testing.T) {
	if WithTables("ERP 4.1 [812]") != WithTables("ERP 4.2 [97]") || WithTables("ERP") == WithTables("CRM") {
		t.Error("the group depends on digits, or not on letters")
	}
	var with, without Table
	without.Learn(Entry{Group: 1, Habit: Habit{Ahead: 1}})
	with.Merge(without.Entries())
	with.Learn(Entry{Group: 1, Habit: Habit{Tables: true}})
	if with.Of(1) != (Habit{Ahead: 1, Tables: true}) || with.Digest() == without.Digest() {
		t.Errorf("the habit is %+v, or its digest is unchanged", with.Of(1))
	}
}
