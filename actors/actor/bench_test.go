package actor

import (
	"runtime"
	"sync/atomic"
	"testing"
)

type benchMsg interface{ benchMsg() }

type tick struct{}

func (tick) benchMsg() {}

// sink counts the messages that it receives.
type sink struct{ n atomic.Int64 }

func (s *sink) Receive(*Context[benchMsg], benchMsg) { s.n.Add(1) }

// flood sends n ticks to refs in rotation, and yields while a mailbox is full.
func flood(n int, refs []Ref[benchMsg]) {
	for i := range n {
		for refs[i%len(refs)].Tell(tick{}) != nil {
			runtime.Gosched()
		}
	}
}

func benchTell(b *testing.B, actors int) {
	s := NewSystem()
	k := new(sink)
	refs := make([]Ref[benchMsg], actors)
	for i := range refs {
		refs[i] = Spawn(s, "sink", func() Actor[benchMsg] { return k }, nil)
	}
	b.ReportAllocs()
	b.ResetTimer()
	flood(b.N, refs)
	for k.n.Load() < int64(b.N) {
		runtime.Gosched()
	}
	b.StopTimer()
	shutdown(b, s)
}

func BenchmarkTell1To1(b *testing.B)    { benchTell(b, 1) }
func BenchmarkTell1To1000(b *testing.B) { benchTell(b, 1000) }

// BenchmarkTellIdle sends each message to an actor that is idle.
func BenchmarkTellIdle(b *testing.B) {
	s := NewSystem()
	k := new(sink)
	ref := Spawn(s, "sink", func() Actor[benchMsg] { return k }, nil)
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		_ = ref.Tell(tick{})
		for k.n.Load() <= int64(i) {
			runtime.Gosched()
		}
	}
	b.StopTimer()
	shutdown(b, s)
}

func BenchmarkSpawn(b *testing.B) {
	s := NewSystem()
	k := new(sink)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		Spawn(s, "sink", func() Actor[benchMsg] { return k }, nil)
	}
	b.StopTimer()
	shutdown(b, s)
}

func BenchmarkSpawnParallel(b *testing.B) {
	s := NewSystem()
	k := new(sink)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			Spawn(s, "sink", func() Actor[benchMsg] { return k }, nil)
		}
	})
	b.StopTimer()
	shutdown(b, s)
}

// memory returns the bytes of heap and stack memory in use.
func memory() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}

// BenchmarkIdleMemory reports the memory of an idle actor, including its registry
// entry and a small state, both when it is new and after it has handled 100 messages.
func BenchmarkIdleMemory(b *testing.B) {
	const actors = 100_000
	for b.Loop() {
		s := NewSystem()
		k := new(sink)
		refs := make([]Ref[benchMsg], actors)
		before := memory()
		for i := range refs {
			refs[i] = Spawn(s, "sink", func() Actor[benchMsg] { return k }, nil)
		}
		b.ReportMetric((memory()-before)/actors, "B/fresh")
		for i := range refs { // one actor at a time, so that other actors' goroutines are not counted
			flood(100, refs[i:i+1])
			for k.n.Load() < int64(100*(i+1)) {
				runtime.Gosched()
			}
		}
		b.ReportMetric((memory()-before)/actors, "B/used")
		b.ReportMetric(float64(runtime.NumGoroutine()), "goroutines")
		shutdown(b, s)
		runtime.KeepAlive(refs)
	}
}

// BenchmarkTellHere is like BenchmarkTellIdle, but the actor runs on the caller's goroutine.
func BenchmarkTellHere(b *testing.B) {
	s := NewSystem()
	ref := Spawn(s, "sink", func() Actor[benchMsg] { return new(sink) }, nil)
	b.ReportAllocs()
	for b.Loop() {
		_ = ref.TellHere(tick{})
	}
	shutdown(b, s)
}

func BenchmarkAsk(b *testing.B) {
	s := NewSystem()
	ref := Spawn(s, "sink", func() Actor[benchMsg] { return new(sink) }, nil)
	b.ReportAllocs()
	for b.Loop() {
		_ = ref.Ask(tick{})
	}
	shutdown(b, s)
}
