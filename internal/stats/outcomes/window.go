package outcomes

import (
	"sync"
	"sync/atomic"
	"time"
)

// A Window evaluates the last n seconds, for every n between these limits. Short periods reveal a
// sudden outage of a busy bucket, and long periods an outage of a quiet bucket.
const (
	minSeconds = 10
	maxSeconds = 60
)

// Window holds the last minute's outcomes of one bucket. It is safe for concurrent use, and its zero
// value is empty.
type Window struct {
	mu              sync.Mutex
	seconds         [maxSeconds]secondCounts
	timedOutClients [minClients]timedOutClient // the latest clients with a timeout
}

// secondCounts holds the counts of one second. Its atomic fields let Completed avoid the lock.
type secondCounts struct {
	unix, completed  atomic.Int64
	timedOut, queued int64
}

// Client identifies a connection.
type Client struct {
	ID        uint64
	Origin    Origin
	Connected time.Time
}

// Origin is what stays the same when a program reconnects.
type Origin struct{ Address, Host, User, App string }

type timedOutClient struct {
	Client
	at time.Time
}

// isSameClient reports whether c is v's connection or its replacement. One job that reconnects after each timeout is
// still one client. The node may see the new connection slightly before the end of the old one.
func (v timedOutClient) isSameClient(c Client) bool {
	return v.ID == c.ID || v.Origin == c.Origin && c.Connected.After(v.at.Add(-MinClientTimeout/2))
}

func (w *Window) secondAt(unix int64) *secondCounts { return &w.seconds[uint64(unix)%maxSeconds] }

// beginSecond returns the counts for a second, and first clears them if they are from another minute.
// The caller holds mu.
func (w *Window) beginSecond(unix int64) *secondCounts {
	s := w.secondAt(unix)
	if s.unix.Load() != unix {
		s.completed.Store(0)
		s.timedOut = 0
		s.queued = 0
		s.unix.Store(unix)
	}
	return s
}

// Completed records a request that the server has answered.
func (w *Window) Completed(now time.Time) {
	unix := now.Unix()
	s := w.secondAt(unix)
	if s.unix.Load() != unix {
		w.mu.Lock()
		w.beginSecond(unix)
		w.mu.Unlock()
	}
	s.completed.Add(1)
}

// TimedOut records a request or login that has timed out or was abandoned. queued means that it had no connection.
func (w *Window) TimedOut(now time.Time, c Client, queued bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.beginSecond(now.Unix())
	s.timedOut++
	if queued {
		s.queued++
	}
	w.timedOutClients[w.indexOrOldest(c)] = timedOutClient{c, now}
}

// indexOrOldest returns the index of c in timedOutClients, or else that of the oldest entry. The caller holds
// mu.
func (w *Window) indexOrOldest(c Client) (oldest int) {
	for i, v := range w.timedOutClients {
		if v.isSameClient(c) {
			return i
		}
		if v.at.Before(w.timedOutClients[oldest].at) {
			oldest = i
		}
	}
	return oldest
}

// Live describes a bucket's requests in progress.
type Live struct {
	Overdue    int64 // running requests that have had no response for the time Overdue
	OthersWait bool  // requests have been waiting in the bucket's queue for some time
}

// Worst returns the counts and length of the period with the most failures, among those in which most
// requests failed. If there is none, it returns the whole minute.
func (w *Window) Worst(now time.Time, live Live) (worst Counts, period time.Duration) {
	periods := w.periods(now.Unix())
	// A long request counts as failed only together with another sign of an outage.
	silent := periods[Overdue/time.Second].Completed == 0
	if live.OthersWait || silent || periods[maxSeconds].Clients >= minClients {
		for i := range periods {
			periods[i].Unanswered = live.Overdue
			periods[i].Clients = min(periods[i].Clients+live.Overdue, minClients)
		}
	}
	for length := minSeconds; length <= maxSeconds; length++ {
		if c := periods[length]; c.Failed() > max(c.Completed, worst.Failed()) {
			worst = c
			period = time.Duration(length) * time.Second
		}
	}
	if period == 0 {
		return periods[maxSeconds], maxSeconds * time.Second
	}
	return worst, period
}

// periods returns the counts of the periods that end now, indexed by their length in seconds.
func (w *Window) periods(now int64) (all [maxSeconds + 1]Counts) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for age := range int64(maxSeconds) {
		var c Counts
		if s := w.secondAt(now - age); s.unix.Load() == now-age {
			c = Counts{Completed: s.completed.Load(), TimedOut: s.timedOut, Queued: s.queued}
		}
		for _, v := range w.timedOutClients {
			if min(v.at.Unix(), now) == now-age { // a timeout may be recorded after the caller has read the clock
				c.Clients++
			}
		}
		all[age+1] = all[age].Plus(c)
	}
	return all
}
