package churn

import (
	"container/list"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

type link struct {
	next *link
	data []int
}

func TestCensusSeesEveryKindOfContainer(t *testing.T) {
	type sample struct {
		cache      map[int]*link
		byName     map[string][]int
		concurrent sync.Map
		published  atomic.Pointer[link]
		hidden     any
		queue      chan int
		order      list.List
	}
	ring := &link{data: make([]int, 5)}
	ring.next = &link{next: ring}
	s := &sample{
		cache:  map[int]*link{1: {data: []int{1}}, 2: ring},
		byName: map[string][]int{"a": {1, 2}}, hidden: map[int]bool{1: true}, queue: make(chan int, 9),
	}
	s.concurrent.Store(1, []int{1, 2, 3})
	s.published.Store(ring)
	s.queue <- 1
	s.order.PushBack([]int{1})
	got := walkAll(s, statedLimits{"churn.sample.cache": 9}).counts
	want := census{
		"*churn.sample": 1, "churn.sample.byName": 3, "churn.sample.concurrent": 4, "*churn.link": 2, "churn.link.data": 5,
		"churn.sample.hidden": 1, "churn.sample.queue": 1, "churn.sample.order": 2, "churn.sample.cache": 2,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTrackerFindsWhatOnlyAClosureRetains(t *testing.T) {
	type sample struct {
		kept, freed, leaked *link
		callback            func() *link
	}
	s := &sample{kept: new(link), freed: new(link), leaked: new(link)}
	tr := tracker{}
	tr.add(walkAll(s, nil), 1)
	leaked := s.leaked
	*s = sample{kept: s.kept, callback: func() *link { return leaked }}
	if got, want := tr.retained(walkAll(s, nil), 1, 1), (census{"churn.link": 1}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	runtime.KeepAlive(s)
}
