package main

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

func locksVariant(t *testing.T, args string) legacyVariant {
	t.Helper()
	selected, err := selectLocks(testOptions(t, args))
	if err != nil || len(selected) != 1 {
		t.Fatal(selected, err)
	}
	return selected[0]
}

func TestSharesOfTheContendedTables(t *testing.T) {
	for name, want := range map[string]map[copyPrefix]float64{
		"guide-locks":    {hotTable: 0.02, alteredTable: 0.05},
		"guide-locks-x5": {hotTable: 0.1, alteredTable: 0.25},
	} {
		v := locksVariant(t, "--only "+name)
		calls := schedule(v.loadOptions())
		habitOf := habitCalls(calls, v.day.habitEvery)
		tableOf := contendedCalls(calls, habitOf, v.locks.factor)
		shares := map[copyPrefix]float64{}
		for _, table := range tableOf {
			shares[table] += 1 / float64(v.loadOptions().calls())
		}
		for table, share := range want {
			if math.Abs(shares[table]/share-1) > 0.1 {
				t.Errorf("%s: %.3f of the calls use the table %q, want %g", name, shares[table], table, share)
			}
		}
		for c := range habitOf {
			if tableOf[c.due] != "" {
				t.Errorf("%s: a habit counts as a call of the table %q", name, tableOf[c.due])
			}
		}
	}
}

func TestOnlyALocksQueueIsExcusedFromTheTargets(t *testing.T) {
	const s = time.Second
	h := lockHistory{tableOf: map[time.Duration]copyPrefix{}, spells: []lockSpell{{hotTable, period{10 * s, 30 * s}}}}
	var samples []sample
	var want []time.Duration
	for _, c := range []struct {
		table     copyPrefix
		due, end  time.Duration
		unrelated bool
	}{
		{hotTable, 1 * s, 2 * s, true},
		{hotTable, 9 * s, 31 * s, false},
		{hotTable, 20 * s, 33 * s, false},
		{hotTable, 32 * s, 40 * s, false}, // behind the waiters
		{hotTable, 34 * s, 36 * s, true},
		{alteredTable, 21 * s, 24 * s, true},
		{"", 22 * s, 26 * s, true},
		{"", 61 * s, 66 * s, false}, // not measured
	} {
		h.tableOf[c.due] = c.table
		samples = append(samples, sample{c.due, c.end, c.table != ""})
		if c.unrelated {
			want = append(want, c.end-c.due)
		}
	}
	got := h.separate(samples, period{0, time.Minute})
	if q := got.queues[0]; !slices.Equal(got.unrelated, want) || got.failed != 1 || q.waiters != 2 || q.lastServed != 33*s {
		t.Errorf("%+v; want the unrelated latencies %v", got, want)
	}
}

func TestLockTargets(t *testing.T) {
	for _, c := range []struct {
		name             string
		latency, longest time.Duration
		want             string
	}{
		{"guide-locks", 250, 2000, "| 0 / 0 (target met) | 250.0 / 5.0 | 250 / 5 (target met) | 2000 / 5 (target met) | 0 | passed |"},
		{"guide-locks", 251, 2001, "| 0 / 0 (target met) | 251.0 / 5.0 | 251 / 5 (target missed) | 2001 / 5 (target missed) | 0 | passed |"},
		{"guide-locks-x5", 251, 2001, "| 0 / 0 | 251.0 / 5.0 | 251 / 5 | 2001 / 5 | 0 | passed |"},
	} {
		v := locksVariant(t, "--warm-up 0s --only "+c.name)
		r, direct := resultWith(v, c.latency*time.Millisecond, 0), resultWith(v, 5*time.Millisecond, 0)
		r.byVersion[tds.V71].add(sample{end: c.longest * time.Millisecond, served: true})
		if page := locksSection(v.options, []locksResult{{guideResult{r, &direct}}}); !strings.Contains(page, "| 1001 / 1000 "+c.want) {
			t.Errorf("%s\nwant the row %s", page, c.want)
		}
	}
}

func TestLocksSectionKeepsTheOthers(t *testing.T) {
	const before, after = pageHeading + guideHeading + "guide\n" + tablesHeading + "tables\n", dayHeading + "day\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(before+after), 0o600); err != nil {
		t.Fatal(err)
	}
	o := testOptions(t, "--only "+allLocks)
	for _, text := range []string{"first\n", "second\n"} {
		text += provenance(o)
		if err := updatePage(o, path, pageHeading, locksHeading, text, o.replacesSection(locksHeading)); err != nil {
			t.Fatal(err)
		}
		if page, err := os.ReadFile(path); string(page) != before+locksHeading+text+after {
			t.Errorf("%q, %v", page, err)
		}
	}
}

// Every kind of call waits for both locks, and the server reports each wait.
func TestServerBlocksEveryCallOfAContendedTable(t *testing.T) {
	v := locksVariant(t, "--only guide-locks --tenants 12 --login-time 0s")
	v.direct = true
	server, engine, err := startLegacyServer(t.Context(), v.options, v.layout())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	addresses, expected := []string{server.Addr().String()}, make(expectedBalances, len(engine.accounts))
	programs := newPrograms(v, v.layout(), addresses, expected)
	l := newLockLoad(v, addresses, expected, len(programs))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(l.install(t.Context(), engine.Engine, nil))
	for _, p := range slices.Concat(programs, l.programs()) {
		must(p.connect(time.Now().Add(10 * connectTimeout)))
		defer p.close()
	}
	calls := []func(*program, int) error{
		(*program).browse, (*program).lookUp, (*program).scroll,
		func(p *program, id int) error { return p.edit(t.Context(), id, 0) },
		func(p *program, id int) error { return p.post(id, 0) },
		func(p *program, _ int) error { return p.report(0) },
	}
	ended := make(chan error, len(programs)+1)
	awaitWaits := func(n int) {
		t.Helper()
		testwait.Until(t, "the server to report every wait", func() bool {
			r, err := l.user.send(batchMessage("SELECT session_id FROM sys.dm_os_waiting_tasks"))
			must(err)
			return r.Rows == n
		})
	}
	// block makes each call with each driver, and ends the lock once all wait.
	block := func(table tableCopy, waiting int, unlock func() error) {
		t.Helper()
		awaitWaits(waiting)
		for i, p := range programs {
			view := l.view(p, table)
			go func() { ended <- calls[i/len(v.drivers)](view, view.randomAccount()) }()
		}
		awaitWaits(waiting + len(programs))
		must(unlock())
		for range waiting + len(programs) {
			must(<-ended)
		}
	}

	editor := l.view(l.editor, l.hot)
	update, err := editor.lock(l.hot.first)
	must(err)
	must(editor.sendAll(update))
	block(l.hot, 0, func() error { return editor.save(l.hot.first, update) })

	editor, id := l.view(l.editor, l.altered), l.altered.first+l.altered.used
	update, err = editor.lock(id)
	must(err)
	go func() { ended <- l.addColumn() }()
	block(l.altered, 1, func() error { return editor.save(id, update) })

	if got, want := expected.verify(engine), (updateCheck{acknowledged: 10}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
