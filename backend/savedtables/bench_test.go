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
		if err := s.conn().SelfCheck(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(s.requests)), "requests")
}

// BenchmarkTables measures saves and restores, with the embedded server and without it.
func BenchmarkTables(b *testing.B) {
	_, e := embedded(b)
	for _, shape := range []struct{ tables, rows int }{{1, 100}, {1, 1000}, {1, 10000}, {1, 100000}, {6, 100}, {60, 100}} {
		s := connect(b, e, tds.V71)
		for i := range shape.tables {
			s.exec(fill(fmt.Sprint("#t", i), shape.rows))
		}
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
			b.Run(fmt.Sprintf("%s/%dx%d", name, shape.tables, shape.rows), func(b *testing.B) {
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
