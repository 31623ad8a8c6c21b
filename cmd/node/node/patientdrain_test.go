package node_test

import (
	"os"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

func TestPatientDrain(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"last client", "deadline"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			other, n := twoNodes(t, func(c *configs.Config) { c.ShutdownPatience = time.Hour })
			free, pinned := newRecoveringClient(t, n, "SqlClient"), newRecoveringClient(t, n, "SqlClient")
			pinned.do("CREATE TABLE #t (n int)")
			free.do(manySettings)
			want := free.sessionState()
			db := n.Open(t, "app1") // a driver without recovery; it cannot reconnect to the closed port
			nodetest.One[int](t, db, "SELECT 1")
			reloads := make(chan os.Signal, 1)
			interrupted := make(chan int, 1)
			go n.End(func() { interrupted <- n.ShutDown(reloads) })

			nodetest.Eventually(t, "one client is released", func() bool { return n.Clients() == 2 })
			if err := free.resume(other); err != nil || free.sessionState() != want {
				t.Errorf("the released client has not recovered its session: %v", err)
			}
			pinned.do("DROP TABLE #t")
			nodetest.Eventually(t, "a client is released when its pin ends", func() bool { return n.Clients() == 1 })
			nodetest.One[int](t, db, "SELECT 1")

			if end == "deadline" {
				c := *n.Status().Config()
				c.ShutdownPatience = time.Millisecond
				n.Next = &c
				reloads <- syscall.SIGHUP
			} else {
				nodetest.MustClose(t, db)
			}
			nodetest.Eventually(t, "the drain ends", func() bool { return len(interrupted) > 0 })
			if got := <-interrupted; got != 0 {
				t.Errorf("%d clients were interrupted", got)
			}
		})
	}
}

func TestPatientDrainReleasesOneBatchAtATime(t *testing.T) {
	t.Parallel()
	n, _ := twoNodes(t, nil)
	for range 3 {
		newRecoveringClient(t, n, "SqlClient")
	}
	for _, want := range []int{2, 1, 0} {
		if got := n.Status().Sessions.DrainRecoverable(2, time.Now().Add(time.Hour)); got != want {
			t.Errorf("%d clients are released, want %d", got, want)
		}
	}
}
