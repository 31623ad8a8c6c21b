package prepared

import (
	"fmt"
	"sync"
	"testing"
)

func TestCloseReleasesOnlyTheConnectionsReferences(t *testing.T) {
	s, one, two := rig(t, Limits{Cached: 4})
	c := newClient(t, s)
	held := oneHandle(t, c.do(one, prepare("SELECT held")))
	for i := range 10 { // evictions change the list of references
		c.do(one, unprepare(oneHandle(t, c.do(one, prepare(fmt.Sprint("SELECT ", i))))))
		c.do(one, execute(held, 1))
	}
	c.do(two, unprepare(oneHandle(t, c.do(two, prepare("SELECT 9")))))
	one.cache.Close()
	one.cache.Close()
	one.cache.Forget()
	if st := s.Stats(); st.Statements != 2 {
		t.Fatalf("%+v, want the session's statement and that of the other connection", st)
	}
	c.do(two, execute(held, 2))
	two.wantRan("@a int|SELECT held[2]")
	c.handles.Close()
	two.cache.Close()
	if st := s.Stats(); st != (StoreStats{}) || len(s.byKey) != 0 {
		t.Errorf("%+v and %d keys are left", st, len(s.byKey))
	}
}

// A revoked lease closes a connection whose session is still running requests.
func TestCloseWhileTheCacheIsInUse(t *testing.T) {
	const requests = 20
	for closeAt := range requests {
		s, one, _ := rig(t, Limits{Cached: 4})
		c := newClient(t, s)
		var closing sync.WaitGroup
		for i := range requests {
			if i == closeAt {
				closing.Go(one.cache.Close)
			}
			if i == closeAt+requests/2 {
				closing.Wait() // the remaining requests certainly use a closed cache
			}
			h := oneHandle(t, c.do(one, prepare(fmt.Sprint("SELECT ", i%7))))
			c.do(one, execute(h, 1))
			one.wantRan(fmt.Sprintf("@a int|SELECT %d[1]", i%7))
			c.do(one, unprepare(h))
		}
		closing.Wait()
		if st := s.Stats(); st != (StoreStats{}) {
			t.Errorf("closed at request %d: %+v is left", closeAt, st)
		}
	}
}
