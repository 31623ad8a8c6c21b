package savedtables

import (
	"context"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestTablesAreSavedAndRestoredOneByOne(t *testing.T) {
	const both = "SELECT * FROM #a_ SELECT * FROM #b"
	_, e := embedded(t)
	s := connect(t, e, tds.V71)
	s.exec("SELECT 1 AS n INTO #a_ CREATE TABLE #b (id int IDENTITY, n int) INSERT #b VALUES (1)")
	first := s.mustSave(Options{Names: []string{"#a_", "#b"}})
	kept, _ := first.Split(func(name string) bool { return name == "#a_" })
	s.exec("UPDATE #b SET n = 2")
	var second *Copy
	for _, listed := range []bool{false, true} {
		scans := 0
		server := countScans{s, &scans}
		var err error
		second, err = Conn{server, first.format}.Save(t.Context(), Options{Names: []string{"#b"}, Listed: listed, Kept: kept, Proved: first.Proof()})
		if err != nil || !slices.Equal(second.Names(), []string{"#b"}) || (scans == 0) != listed {
			t.Fatalf("listed: %t: %v after %d scans: %v", listed, second.Names(), scans, err)
		}
	}
	other := connect(t, e, tds.V71)
	for _, part := range []*Copy{second.WithCounters(map[string]string{"#b": "7"}), kept} {
		if err := (Conn{other, first.format}).Restore(t.Context(), part); err != nil {
			t.Fatal(err)
		}
	}
	s.exec("SET IDENTITY_INSERT #b ON INSERT #b (id, n) VALUES (8, 3) SET IDENTITY_INSERT #b OFF")
	other.exec("INSERT #b VALUES (3)")
	if got, want := other.answer(both), s.answer(both); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestKeptTablesCountTowardTheLimits(t *testing.T) {
	_, e := embedded(t)
	s := connect(t, e, tds.V71)
	s.exec("SELECT 1 AS n INTO #a")
	for reason, kept := range map[Reason]*Copy{
		TooManyTables: {tables: make([]savedTable, MaxTables)},
		TooLarge:      {tables: []savedTable{{chunks: []chunk{{size: MaxBytes}}}}},
	} {
		_, err := s.save(Options{Kept: kept})
		wantFailure(t, err, reason, "")
	}
}

// countScans counts the requests that scan tempdb's objects.
type countScans struct {
	Server
	scans *int
}

func (c countScans) Run(ctx context.Context, r Request) ([]byte, bool, error) {
	if strings.Contains(string(r.Body), string(tds.AppendUTF16(nil, ownObjectsSQL))) {
		*c.scans++
	}
	return c.Server.Run(ctx, r)
}
