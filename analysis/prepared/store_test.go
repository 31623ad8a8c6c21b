package prepared

import (
	"fmt"
	"strings"
	"testing"
)

// A driver that never frees its handles is not pinned, and takes no more memory.
func TestRepeatedPreparesShareAHandle(t *testing.T) {
	s, one, two := rig(t, Limits{})
	c := newClient(t, s)
	var handles []int32
	for i := range 2 * unchargedHandles {
		handles = append(handles, oneHandle(t, c.do(one, prepExec(fmt.Sprint(i%2), nil))))
	}
	handles = append(handles, oneHandle(t, c.do(one, prepare("0 new"))))
	if c.pin != "" || c.handles.Len() != unchargedHandles+1 {
		t.Fatalf("pin %q, %d handles", c.pin, c.handles.Len())
	}
	to := NewStore(Limits{})
	if !c.handles.MoveTo(to, new(Request)) || !c.handles.MoveTo(s, new(Request)) || to.chargedBytes != 0 {
		t.Fatalf("after two moves, %d bytes are left behind", to.chargedBytes)
	}
	for i, h := range handles {
		two.ran = nil
		c.do(two, execute(h))
		if len(two.ran) != 1 || !strings.HasPrefix(two.ran[0], fmt.Sprint("@a int|", i%2)) {
			t.Fatalf("handle %d ran %q", i, two.ran)
		}
		c.do(two, unprepare(h))
	}
	if c.handles.Len() != 0 || c.handles.bytes() != 0 || s.chargedBytes != 0 {
		t.Errorf("%d handles, %d bytes of the session and %d of the store are left", c.handles.Len(), c.handles.bytes(), s.chargedBytes)
	}
}

// A tenant with a hundred connections, each of which takes all that it can, leaves room for others.
func TestStoreKeepsRoomForSmallSessions(t *testing.T) {
	const limit = 1 << 20
	s, one, _ := rig(t, Limits{Bytes: limit})
	for i := range 100 {
		c := newClient(t, s)
		for c.pin != PinStoreFull {
			c.do(one, prepare(fmt.Sprint(i, c.handles.Len())))
		}
	}
	for i := range 1000 {
		c := newClient(t, s)
		c.do(one, prepare(fmt.Sprint("other ", i)))
		if c.pin != "" || s.chargedBytes > limit {
			t.Fatalf("client %d: pin %q, %d bytes", i, c.pin, s.chargedBytes)
		}
	}
}

// Statements that only a connection has take no room from sessions, and have their own limit.
func TestFreedStatementsLeaveTheStore(t *testing.T) {
	s, one, _ := rig(t, Limits{Bytes: 20000})
	c := newClient(t, s)
	for i := range 400 {
		h := oneHandle(t, c.do(one, prepare(fmt.Sprint(i, strings.Repeat("x", 3900)))))
		if c.pin != "" || s.Stats().Bytes > maxCachedBytes {
			t.Fatalf("statement %d: pin %q, %+v", i, c.pin, s.Stats())
		}
		c.do(one, unprepare(h))
	}
}
