package policy

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// scene numbers its requests in the order of their arrival. A request's number is also its session ID.
type scene struct {
	*testing.T
	Policy[int]
	now                 time.Time
	hasRoom, othersWait bool
	editorRan           time.Time // when the editors last ran a request
	waiters             []Waiter[int]
}

func (s *scene) Waits(spid blocking.SPID) bool {
	return slices.ContainsFunc(s.waiters, func(w Waiter[int]) bool { return w.SPID == spid })
}

func (s *scene) Inactive(blocking.SPID) time.Duration { return s.now.Sub(s.editorRan) }

const editor, otherEditor blocking.SPID = 900, 901

func behind(blocker blocking.SPID, waited time.Duration, ids ...int) (all []Waiter[int]) {
	for _, id := range ids {
		all = append(all, Waiter[int]{
			Block: blocking.Block{Blocker: blocker, Direct: blocker, Waited: waited},
			SPID:  blocking.SPID(id), Request: id, Arrived: time.Unix(0, int64(id)), Running: waited,
		})
	}
	return all
}

// newLine returns a scene in which request 1 has waited for a second, and 2 to 9 are aside.
func newLine(t *testing.T) *scene {
	s := &scene{T: t, now: time.Unix(1, 0)}
	s.expectCancels(true, behind(editor, time.Second, 9, 8, 7, 6, 5, 4, 3, 2, 1), 2, 3, 4, 5, 6, 7, 8, 9)
	s.expectReturns()
	return s
}

func (s *scene) expectCancels(short bool, waiters []Waiter[int], want ...int) {
	s.Helper()
	s.waiters = waiters
	if got := s.Observe(Observation[int]{waiters, s, short, s.hasRoom}, s.now); !slices.Equal(got, want) {
		s.Fatalf("canceled %v, want %v", got, want)
	}
}

func (s *scene) expectReturns(want ...int) {
	s.Helper()
	if got := s.Release(s.othersWait, s.now); !slices.Equal(got, want) {
		s.Fatalf("%v returned, want %v", got, want)
	}
}

func TestWhatStaysOnTheServer(t *testing.T) {
	s := &scene{T: t}
	s.expectCancels(false, behind(editor, time.Second, 1, 2))
	waiters := slices.Concat(behind(editor, time.Second, 1, 2, 3, 4, 5), behind(editor, MinWait-1, 6), behind(otherEditor, time.Second, 7))
	waiters[0].Request = 0
	waiters[2].Request = 0
	waiters[3].Running = 2 * time.Second
	waiters[4].ChangesSchema = true
	s.expectCancels(true, waiters, 2)
	s.expectCancels(false, slices.Concat(behind(editor, 2*time.Second, 1, 2, 8), behind(otherEditor, time.Second, 7, 9)), 8)
}

func TestPoolWithRoomForItsLine(t *testing.T) {
	s := newLine(t)
	s.hasRoom = true
	s.expectCancels(false, behind(editor, 2*time.Second, 1, 10))
	s.now = s.now.Add(routineTrialDelay)
	s.expectReturns(2)
	s.expectCancels(false, behind(editor, time.Minute, 1, 2, 10))
	s.expectCancels(true, behind(editor, time.Minute, 1, 2, 10), 2, 10)
}

func TestEndOfTheWatchedWait(t *testing.T) {
	for name, waiters := range map[string][]Waiter[int]{
		"it has ended":             nil,
		"only a newcomer waits":    behind(editor, time.Second, 10),
		"its session ID is reused": behind(editor, time.Millisecond, 1),
		"it has another blocker":   behind(otherEditor, 2*time.Second, 1),
	} {
		t.Run(name, func(t *testing.T) {
			s := newLine(t)
			s.expectCancels(true, waiters)
			if !s.Blocked(9, s.now.Add(blockedMemory-1)) || s.Blocked(9, s.now.Add(blockedMemory)) {
				t.Error("a request does not count as blocked for exactly blockedMemory")
			}
			s.expectReturns(2, 3, 4, 5)
			s.Remove(3)
			s.Remove(6)
			s.expectReturns(7)
			s.now = s.now.Add(settleTime)
			s.expectReturns(8, 9)
		})
	}
}

func TestReturnStopsWhenOneBlocksAgain(t *testing.T) {
	s := newLine(t)
	s.EndLines()
	s.expectReturns(2, 3, 4, 5)
	s.Remove(2)
	s.expectCancels(false, slices.Concat(behind(editor, time.Second, 10), behind(editor, MinWait, 3, 4, 5)), 4, 5, 10)
	s.expectReturns()
	if later := s.now.Add(time.Minute); !s.Blocked(3, later) || !s.Blocked(9, later) || s.Behind()[editor] != 7 {
		t.Errorf("blocked: %t and %t; aside: %v", s.Blocked(3, later), s.Blocked(9, later), s.Behind())
	}
	s.expectCancels(false, nil)
	s.expectReturns(4, 5, 6, 7)
}

func TestAnotherBlockerDoesNotDetainTheRest(t *testing.T) {
	s := newLine(t)
	s.EndLines()
	s.expectReturns(2, 3, 4, 5)
	s.expectCancels(false, behind(otherEditor, MinWait, 2))
	s.expectReturns(6)
	s.Remove(6)
	s.expectReturns(7)
	s.expectCancels(false, behind(otherEditor, MinWait, 2, 7), 7)
	s.expectReturns()
	s.now = s.now.Add(trialPause)
	s.expectReturns(8)
}

func TestLockOfAWaiterInTheChain(t *testing.T) {
	s := &scene{T: t, now: time.Unix(1, 0)}
	waiters := behind(editor, time.Second, 1, 2, 3)
	waiters[1].Request = 0
	waiters[2].Direct = 2
	s.expectCancels(true, waiters, 3)
	s.expectCancels(true, waiters[:2])
	s.expectReturns()
	s.expectCancels(true, waiters[:1])
	s.expectReturns(3)
}

// forRow is behind, for requests whose lock the server describes.
func forRow(row string, ids ...int) []Waiter[int] {
	all := behind(editor, time.Hour, ids...)
	for i := range all {
		all[i].Lock = blocking.Lock{Type: "LCK_M_X", Resource: row}
	}
	return all
}

func TestBlockerReleasesOneOfItsLocks(t *testing.T) {
	s := &scene{T: t, now: time.Unix(1, 0)}
	watched := forRow("a", 1)
	s.expectCancels(true, slices.Concat(watched, forRow("a", 2), forRow("b", 3, 4), forRow("c", 5, 6)), 2, 3, 4, 5, 6)
	s.now = s.now.Add(routineTrialDelay / 2)
	s.expectCancels(true, watched)
	s.expectReturns() // an idle blocker has all its locks

	s.editorRan = s.now
	s.expectCancels(true, watched)
	s.expectReturns(3)
	s.expectCancels(true, slices.Concat(watched, forRow("b", 3)), 3) // that wait stands for request 4 too
	s.expectReturns()
	s.now = s.now.Add(trialPause)
	s.expectReturns(5)
	s.Remove(5)
	s.expectReturns(6)
	s.Remove(6)

	s.editorRan = s.now
	s.expectCancels(true, watched)
	s.now = s.now.Add(maxDoubt - trialPause - 1)
	s.expectReturns()
	s.now = s.now.Add(1)
	s.expectReturns(3)
}

func TestReturnsYieldToWaitingClients(t *testing.T) {
	s := newLine(t)
	s.othersWait = true
	s.now = s.now.Add(maxYield)
	s.EndLines()
	s.expectReturns(2)
	s.Remove(2)
	s.expectReturns(3)
	s.now = s.now.Add(maxYield)
	s.expectReturns(4, 5, 6, 7)
}

func TestRequestsAreLimited(t *testing.T) {
	var p Policy[int]
	ids := make([]int, maxRequests+10)
	for i := range ids {
		ids[i] = i + 1
	}
	if canceled := p.Observe(Observation[int]{Waiters: behind(-2, time.Second, ids...), Short: true}, time.Unix(1, 0)); len(canceled) != maxRequests {
		t.Errorf("canceled %d", len(canceled))
	}
	if aside := p.Clear(); len(aside) != maxRequests || p.Active() {
		t.Errorf("%d were aside; active: %t", len(aside), p.Active())
	}
}
