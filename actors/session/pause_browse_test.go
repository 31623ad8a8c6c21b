package session

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var pausedDatabase = Pause{Kind: PauseDatabase, Name: "db"}

// completePause puts a pause in force, and waits until no client is active.
func (n *node) completePause(p Pause) PausedClients {
	n.t.Helper()
	n.srv.SetPauses([]Pause{p})
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	got := n.srv.AwaitQuiet(ctx, []Pause{p})[0]
	if got.Active > 0 {
		n.t.Fatalf("the pause does not complete: %+v", got)
	}
	return got
}

// expectPaused sends a request, which must wait until the pause ends.
func (n *node) expectPaused(c *tdstest.Client, p Pause) {
	n.t.Helper()
	n.changeRouting(func(r *Routing) {
		b := *r.Buckets["b1"]
		b.PauseWait = generousTimeout
		r.Buckets = map[string]*Bucket{"b1": &b}
	})
	if err := c.Batch("SELECT 1", 0); err != nil {
		n.t.Fatal(err)
	}
	eventually(n.t, "the next request waits", func() bool { return n.srv.Quiesce(p).Waiting == 1 })
	n.srv.SetPauses(nil)
	if r, err := c.Read(); err != nil || r.Rows != 1 {
		n.t.Errorf("%d rows, %v", r.Rows, err)
	}
}

func TestPauseBuffersABrowse(t *testing.T) {
	t.Parallel()
	eachBrowseClient(t, func(t *testing.T, b *browse) {
		b.n.completePause(pausedDatabase)
		eventually(t, "the connection is free", func() bool { return b.n.governor.Gauges.InUse() == 0 })
		b.finish()
		b.n.expectPaused(b.Client, pausedDatabase)
	})
}

func TestPauseDoesNotWaitForABufferedBrowse(t *testing.T) {
	t.Parallel()
	b, user := startBrowse(t, connectPlainly), Pause{Kind: PauseUser, Name: "u"}
	b.displace()
	b.n.completePause(user)
	b.finish()
	b.n.expectPaused(b.Client, user)
}

func TestPauseReleasesTheTransactionOfABrowse(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, func(t *testing.T, m manualCommit) {
		b := startBrowse(t, func(n *node) *tdstest.Client { return m.connect(t, n) })
		b.n.completePause(pausedDatabase)
		b.finish()
		b.n.expectPaused(b.Client, pausedDatabase)
		expectTrue(t, b.Client, "@@TRANCOUNT = 1")
	})
}

func TestPauseWaitsForABrowseAfterAWrite(t *testing.T) {
	t.Parallel()
	b := startBrowse(t, func(n *node) *tdstest.Client {
		c := connectPlainly(n)
		query(t, c, "CREATE TABLE written (n int) BEGIN TRAN INSERT written VALUES (1)")
		return c
	})
	b.n.srv.SetPauses([]Pause{pausedDatabase})
	eventually(t, "the request concludes", func() bool { return b.conn.Service().Stage() == "at rest" })
	if got := b.n.srv.Quiesce(pausedDatabase); got.Active != 1 {
		t.Errorf("%+v", got)
	}
	b.finish()
	query(t, b.Client, "COMMIT")
	b.n.completePause(pausedDatabase)
}

func TestPauseReportsABrowseWithoutMemory(t *testing.T) {
	t.Parallel()
	b := startBrowse(t, connectPlainly, func(o *setup) { o.mars = 4 << 20 })
	b.n.srv.SetPauses([]Pause{pausedDatabase})
	eventually(t, "the budget is full", func() bool {
		d, _ := b.conn.Status(time.Now()).Doing()
		got := b.n.srv.Quiesce(pausedDatabase)
		return d.Unbuffered && got.Active == 1 && got.Unbuffered == 1
	})
	b.n.srv.SetLimits(generousTimeout, 0, 256<<20)
	if got := b.n.completePause(pausedDatabase); got.Unbuffered != 0 {
		t.Errorf("%+v", got)
	}
	b.finish()
}

// Each response exceeds the window of a MARS stream, and arrives at the node in one piece.
func TestPauseDoesNotWaitForUnreadMARSResultsThatHaveEnded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(*setup)
		streams int
	}{"session pooling": {withMARS, 1}, "main lane and branch": {transactionPooled(2), 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var running sync.WaitGroup
			running.Add(c.streams)
			script := resettingServer(func(s *tdstest.ServerConn, _ tds.Message, text string) error {
				var body []byte
				if text == "SELECT n FROM numbers" {
					running.Done()
					running.Wait()
					info := tds.ServerError{Text: strings.Repeat("x", 2000)}
					for range 5 {
						body = info.Append(body, s.Version)
					}
				}
				_, err := s.Conn().Write(tds.AppendMessage(nil, tds.PacketReply, 0, 51, tds.DefaultPacketSize, tds.Done{}.Append(body, s.Version)))
				return err
			})
			n := startNode(t, newServer(t, script, script).Addr(), c.change)
			mux := n.connectMux()
			var streams []*tdstest.Client
			for range c.streams {
				streams = append(streams, openStream(t, mux))
				if err := streams[len(streams)-1].Batch("SELECT n FROM numbers", 0); err != nil {
					t.Fatal(err)
				}
			}
			testwait.Returns(t, "the requests run", running.Wait)
			n.completePause(pausedDatabase)
			for _, s := range streams {
				if r, err := s.Read(); err != nil || len(r.Infos()) != 5 {
					t.Errorf("%d messages, %v", len(r.Infos()), err)
				}
			}
		})
	}
}
