package status

import (
	"fmt"
	"testing"
	"time"
)

// Charts show rates between records, and nothing below 0 when a bucket is removed.
func TestHistoryOf(t *testing.T) {
	start := time.Now()
	h := historyOf([]record{
		{at: start, Levels: Levels{InUse: 1}, requests: 100, served: time.Second},
		{at: start.Add(5 * time.Second), Levels: Levels{InUse: 3, Waiting: 2}, requests: 150, errors: 5, served: 2 * time.Second, waited: time.Second},
		{at: start.Add(10 * time.Second), requests: 20},
	})
	got := fmt.Sprint(h.InUse, h.Waiting, h.Requests, h.Errors, h.Served, h.Waited)
	if want := "[1 3 0] [0 2 0] [0 10 0] [0 1 0] [0 20 0] [0 20 0]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestHistoryRate(t *testing.T) {
	var h history
	if got := h.rate("b", requestCounts{all: 10}); got != 0 {
		t.Errorf("without a record: %v", got)
	}
	for i := range 20 { // the first records are older than a minute
		at := time.Now().Add(time.Duration(i-20) * sampleInterval)
		h.records = append(h.records, record{at: at, byBucket: map[string]requestCounts{"b": {all: uint64(1000 + 50*i)}}})
	}
	if got := h.rate("b", requestCounts{all: 2000}); got != 10 {
		t.Errorf("10 a second are %v", got)
	}
	if got := h.rate("b", requestCounts{all: 7}); got != 0 {
		t.Errorf("of another bucket with the same id: %v", got)
	}
}
