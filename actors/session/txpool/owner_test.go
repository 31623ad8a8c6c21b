package txpool

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestTasksWaitForTheOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o ownership
		var order []string
		note := func(what string) func() { return func() { order = append(order, what) } }
		o.submit(note("at once"))
		o.acquire()
		go func() {
			o.acquire()
			note("next request")()
			o.release()
		}()
		synctest.Wait()
		o.submit(func() { o.submit(note("third")); note("first")() })
		o.submit(note("second"))
		note("request")()
		o.release()
		synctest.Wait()
		if want := []string{"at once", "request", "first", "second", "third", "next request"}; !slices.Equal(order, want) {
			t.Errorf("%q", order)
		}
	})
}

func TestOwnershipEndsWithATaskThatPanics(t *testing.T) {
	var o ownership
	func() {
		defer func() { _ = recover() }()
		o.submit(func() { panic("task") })
	}()
	ran := false
	o.submit(func() { ran = true })
	if !ran {
		t.Error("the state has an owner that is gone")
	}
}
