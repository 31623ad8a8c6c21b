package main

import (
	"maps"
	"runtime/pprof"
	"strings"
	"testing"
	"time"
)

func TestMutexProfileIsSummedByFunction(t *testing.T) {
	const profile = `--- mutex:
cycles/second=2000000000
sampling period=10
4000000000 20 @ 0x1 0x2 0x3
#	0x1	sync.(*Mutex).Unlock+0x124	sync/mutex.go:65
#	0x2	` + module + `actors/admission.(*Queue).Enter+0x2c	queue.go:10
#	0x3	` + module + `actors/session.serve+0x1	serve.go:20

6000000000 10 @ 0x4
#	0x4	runtime.unlock+0x1	runtime/lock_spinbit.go:1

1000000000 10 @ 0x1 0x5
#	0x1	sync.(*Mutex).Unlock+0x124	sync/mutex.go:65
#	0x5	` + module + `actors/admission.(*Queue).Enter+0x90	queue.go:15
`
	waits := lockWaits{}
	want := lockWaits{"admission.(*Queue).Enter": 2500 * time.Millisecond}
	if err := waits.add(profile); err != nil || !maps.Equal(waits, want) {
		t.Errorf("got %v, %v; want %v", waits, err, want)
	}
	var own strings.Builder
	if err := pprof.Lookup("mutex").WriteTo(&own, 1); err != nil {
		t.Fatal(err)
	}
	if err := waits.add(own.String()); err != nil {
		t.Errorf("this Go version's profile: %v", err)
	}
	if waits.add("not found") == nil {
		t.Error("an error page is accepted as a profile")
	}
}
