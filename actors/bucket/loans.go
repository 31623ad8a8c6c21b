package bucket

import (
	"time"

	"sluice.internal/sluice.git/internal/wait"
)

// A client that has run unread code keeps its connection until the code is read, so a lookup may wait for the very
// clients that wait for it. Such a lookup is called starved. It stays in the queue, but may also run its query in one
// of those clients' sessions. That use of a client's session is called a loan.

// starvedAfter is how long a lookup waits for a connection before it counts as starved. It waits first because, in a
// client's session, it runs under the client's login, which may see less code than the bucket's.
const starvedAfter = 500 * time.Millisecond

// lender decides when a background request is starved.
type lender struct {
	// starving means that a request was starved, and no connection has been granted since. A lookup
	// has several queries, and its later ones need not wait again.
	starving bool
	due      time.Time // when to call review again; zero if there is no need
}

// review notifies the queued background requests that have become starved.
func (l *lender) review(s *state) (out []effect) {
	l.due = time.Time{}
	for _, r := range s.queue.background {
		if r.onHeld == nil || r.notifiedReason == wait.LookupStarved {
			continue
		}
		if !l.starving {
			s.countCodeLoad()
			l.starving = s.now.Sub(r.arrived) >= starvedAfter || s.room.load.Pinned >= max(s.room.load.Pool, 1)
		}
		if !l.starving { // the later requests have waited less
			l.due = s.now.Add(min(codeReviewInterval, r.arrived.Add(starvedAfter).Sub(s.now)))
			break
		}
		out, r.notifiedReason = append(out, doNotifyHeld{r.onHeld, wait.LookupStarved}), wait.LookupStarved
	}
	return out
}

// AllHeld asks whether clients that have run unread code have every connection. No other request can start then, so
// such a client should run the waiting lookup on its own connection before it ends its response.
type AllHeld struct {
	Reply func(bool) // must not block
	// OrKept also counts the connections that are pinned, or whose clients may come to need a lookup.
	OrKept bool
}

func (AllHeld) bucketMsg() {}

func (m AllHeld) evaluate(s *state) bool {
	s.countCodeLoad()
	load := &s.room.load
	return load.Holds >= max(load.Pool, 1) || m.OrKept && load.Kept >= load.Pool
}
