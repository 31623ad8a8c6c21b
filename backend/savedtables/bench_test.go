package savedtables

import (
	"context"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// replay is a Server that repeats recorded responses, so that benchmarks measure only this package.
type replay struct {
	from      Server
	responses [][]byte
	next      int
}

func (r *replay) Run(ctx context.Context, q Request) ([]byte, bool, error) {
	if r.next == len(r.responses) {
		payload, _, err := r.from.Run(ctx, q)
		if err != nil {
			return nil, false, err
		}
		r.responses = append(r.responses, payload)
	}
	r.next++
	return r.responses[r.next-1], false, nil
}

func BenchmarkSelfCheck(b *testing.B) {
	_, e := embedded(b)
	s := connect(b, e, tds.V71)
	for b.Loop() {
		s.requests = nil
		if err := s.conn().SelfCheck(b.Context(), new(Progress)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(s.requests)), "requests")
}

// A shape is a set of tables. Each has a counterpart that is ten times as large in one respect.
type shape struct {
	name    string
	batches []string
}

func shapes() (all []shape) {
	for _, size := range []struct{ tables, rows int }{{1, 100}, {1, 1000}, {1, 10000}, {1, 100000}, {6, 100}, {60, 100}} {
		s := shape{name: fmt.Sprintf("%dx%d", size.tables, size.rows)}
		for i := range size.tables {
			s.batches = append(s.batches, fill(fmt.Sprint("#t", i), size.rows))
		}
		all = append(all, s)
	}
	for _, n := range []int{10, 100} {
		var columns, indexes string
		for i := range n {
			columns += fmt.Sprintf(", id + %d AS a%[1]d, item AS b%[1]d, amount AS c%[1]d", i)
			indexes += fmt.Sprintf("CREATE INDEX x%d ON #t (id, item) INCLUDE (sold)\n", i)
		}
		long := fmt.Sprintf("SELECT REPLICATE(CAST(item AS varchar(max)), %d) AS long INTO #long FROM #t", 200*n)
		all = append(all,
			shape{fmt.Sprint(3*n, "-columns"), []string{fill("#t", 50), "SELECT id" + columns + " INTO #wide FROM #t", "DROP TABLE #t"}},
			shape{fmt.Sprint(n, "-indexes"), []string{fill("#t", 50), indexes}},
			shape{fmt.Sprint(3*n, "-KB-strings"), []string{fill("#t", 10), long, "DROP TABLE #t"}},
		)
	}
	return all
}

// BenchmarkTables measures saves and restores, with the embedded server and without it.
func BenchmarkTables(b *testing.B) {
	_, e := embedded(b)
	for _, shape := range shapes() {
		s := connect(b, e, tds.V71)
		s.exec(shape.batches...)
		saved := s.mustSave(Options{})
		save := func(c Conn) error {
			_, err := c.save(b.Context(), Options{})
			return err
		}
		restore := func(c Conn) error {
			s.direct.status = tds.StatusReset
			return c.Restore(b.Context(), saved)
		}
		measure := func(name string, alone bool, step func(Conn) error) {
			b.Run(name+"/"+shape.name, func(b *testing.B) {
				c, recorded := s.direct.open(), &replay{from: &s.direct}
				if alone {
					c.Server = recorded
					_ = step(c) // an error recurs below
				}
				b.ReportAllocs()
				for b.Loop() {
					recorded.next = 0
					if err := step(c); err != nil {
						b.Fatal(err)
					}
				}
				s.direct.status = 0
				b.ReportMetric(float64(saved.Size()), "B/copy")
			})
		}
		measure("save", false, save)
		measure("save-alone", true, save)
		measure("restore", false, restore)
		measure("restore-alone", true, restore)
	}
}
