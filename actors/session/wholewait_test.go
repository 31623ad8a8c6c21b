package session

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/internal/wait"
)

// The pause outlasts queue_timeout, and the wait for a connection must still get its full time.
func TestErrorStatesTheWholeWait(t *testing.T) {
	const paused = 200 * time.Millisecond
	for _, timeout := range []time.Duration{0, 100 * time.Millisecond} {
		for _, what := range []string{"request", "login"} {
			t.Run(fmt.Sprint(what, "/", timeout), virtual(func(t *testing.T) {
				n, _ := startTransactionPooling(t, &txServer{}, transactionPooled(1))
				b := n.srv.Routing.Load().Buckets["b1"]
				b.PauseWait = time.Hour
				b.LoginPauseWait = time.Hour
				c := n.connect(credentials())
				for _, m := range []bucket.Msg{
					bucket.Configure{Settings: bucket.Settings{Limit: 1}, Queue: bucket.QueueSettings{Timeout: timeout}},
					bucket.Pause{},
				} {
					if err := b.Governor.Tell(m); err != nil {
						t.Fatal(err)
					}
				}
				other := credentials()
				other.Login.UserName = "other" // has no cached login
				n.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}, {Kind: PauseUser, Name: other.Login.UserName}})

				failed := make(chan error, 1)
				if what == "login" {
					c = n.dial()
					go func() { failed <- c.Connect(other) }()
				} else {
					sendBatch(t, c, "SELECT 'waits'")
					go func() {
						r, err := c.Read()
						if err == nil {
							err = r.Err()
						}
						failed <- err
					}()
				}
				eventually(t, "the client is paused", func() bool {
					_, found := n.srv.Find("", ByWait, 1, func(i Info) bool { return i.Wait.Reason == wait.ClientPaused })
					return found == 1
				})
				testwait.Pause(t.Context(), paused)
				n.srv.SetPauses(nil)

				text := fmt.Sprint(<-failed)
				match := regexp.MustCompile(`waited ([\w.]+)\)`).FindStringSubmatch(text)
				if match == nil {
					t.Fatal(text)
				}
				if stated, _ := time.ParseDuration(match[1]); stated < paused+timeout {
					t.Errorf("%s; want at least %v", text, paused+timeout)
				}
			}))
		}
	}
}
