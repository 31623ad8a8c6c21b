package stack

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

type taskFunc func()

func (f taskFunc) Run() { f() }

// synctest also fails the test if a goroutine outlives the closed Pool.
func TestPoolRunsAllTasksAtOnceAndKeepsFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		run := func(tasks, wantSpares int) {
			t.Helper()
			var started atomic.Int64
			end := make(chan struct{})
			for range tasks {
				p.Go(taskFunc(func() {
					started.Add(1)
					<-end
				}))
			}
			synctest.Wait()
			if n := started.Load(); n != int64(tasks) {
				t.Errorf("%d of %d tasks have started", n, tasks)
			}
			close(end)
			synctest.Wait()
			if len(p.spares) != wantSpares {
				t.Errorf("%d spares after %d tasks, want %d", len(p.spares), tasks, wantSpares)
			}
		}
		run(3, 0)
		p.Reset(true)
		run(3, 3)
		run(2, 3)
		run(10*maxSpares, maxSpares)
		p.Reset(true)
		run(1, 1)
		p.Reset(false)
		run(1, 0)
	})
}
