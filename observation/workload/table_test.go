package workload

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/tds"
)

func nobody(func(Live)) {}

func one(c Cost) (s Sum) {
	s.Ran(c)
	return s
}

func utf16(text string) []byte { return tds.AppendUTF16(nil, text) }

func TestTopSaysWhatFillsThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := NewTable(100)
		shop, job := Who{"sa", "shop"}, Who{"sa", "job"}
		now := time.Now()
		for i := range 50 {
			table.Add(now, "b1", table.Shape(utf16(fmt.Sprintf("SELECT * FROM t WHERE id = %d", i))), shop, one(Cost{Served: time.Millisecond, Rows: 2}))
		}
		update := table.Shape(utf16("BEGIN TRAN UPDATE t SET a = 'secret'"))
		table.Add(now, "b1", update, job, one(Cost{Served: time.Second, Waited: time.Minute, Failed: true, Pinned: true}))
		table.Add(now, "b1", update, job, Sum{Kept: time.Hour})
		table.Add(now, "b2", update, shop, one(Cost{Served: time.Second}))
		live := func(yield func(Live)) {
			yield(Live{Bucket: "b1", Shape: update, Who: shop, Running: true, Served: 2 * time.Second})
			yield(Live{Bucket: "b1", Shape: update, Who: shop, Kept: time.Second})
		}
		top, holds := table.Top("b1", live)
		if len(top) != 2 || holds != time.Hour+4*time.Second+50*time.Millisecond {
			t.Fatalf("%v: %+v", holds, top)
		}
		want := Sum{Calls: 1, Errors: 1, Pins: 1, Served: 3 * time.Second, Waited: time.Minute, Longest: 2 * time.Second, Kept: time.Hour + time.Second}
		if r := top[0]; r.Text != "BEGIN TRAN UPDATE t SET a = ?" || r.Sum != want || fmt.Sprint(r.Who) != "[{sa job} {sa shop}]" || r.Running != 1 || r.Queued != 0 {
			t.Errorf("first: %+v", r)
		}
		if r := top[1]; r.Text != "SELECT * FROM t WHERE id = ?" || r.Calls != 50 || r.Rows != 100 || r.Served != 50*time.Millisecond {
			t.Errorf("second: %+v", r)
		}
		// Figures remain for one more window, and then expire.
		<-time.After(window + time.Second)
		if top, _ := table.Top("", nobody); len(top) != 3 {
			t.Errorf("after a window: %+v", top)
		}
		<-time.After(window + time.Second)
		if top, _ := table.Top("", nobody); len(top) != 0 {
			t.Errorf("after two windows: %+v", top)
		}
	})
}

// Memory is bounded for any number of statements, and the heaviest ones are kept.
func TestTableIsBounded(t *testing.T) {
	table := NewTable(64)
	now := time.Now()
	heavy := table.Shape(utf16("SELECT heavy"))
	for i := range 20_000 {
		s := table.Shape(utf16(fmt.Sprintf("SELECT a FROM t%d", i)))
		table.Add(now, "b1", s, Who{"u", fmt.Sprint("app", i)}, one(Cost{Served: time.Millisecond}))
		table.Add(now, "b1", heavy, Who{"u", fmt.Sprint("app", i%7)}, one(Cost{Served: time.Millisecond}))
	}
	top, _ := table.Top("", nobody)
	if len(top) > 64 || top[0].ID != heavy.ID || top[0].Calls != 20_000 || len(top[0].Who) != maxCallers {
		t.Errorf("%d statements, first %+v", len(top), top[0])
	}
	for i := range table.texts {
		if n := len(table.texts[i].byHash); n > maxTexts {
			t.Errorf("%d texts are remembered", n)
		}
	}
}

// A cached text costs one hash. A text with new literals costs one more pass.
func BenchmarkRequest(b *testing.B) {
	who := Who{"sa", "shop"}
	text := "SELECT o.id, o.total, c.name FROM orders o JOIN customers c ON c.id = o.customer WHERE o.placed > @p1 AND c.region = @p2 ORDER BY o.placed DESC"
	b.Run("known", func(b *testing.B) {
		table, known := NewTable(500), utf16(text)
		b.ReportAllocs()
		b.RunParallel(func(pb *testing.PB) {
			now := time.Now()
			for pb.Next() {
				s := table.Shape(known)
				table.Add(now, "b1", s, who, one(Cost{Served: time.Microsecond}))
			}
		})
	})
	b.Run("new values", func(b *testing.B) {
		table, texts := NewTable(500), make([][]byte, 1<<14) // more texts than the cache holds
		for i := range texts {
			texts[i] = utf16(strings.Replace(text, "@p1", fmt.Sprint(i), 1))
		}
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			table.Add(time.Time{}, "b1", table.Shape(texts[i%len(texts)]), who, one(Cost{Served: time.Microsecond}))
		}
	})
}
