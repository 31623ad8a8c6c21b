package blocking

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

const fleetLimit = 50

// firstHead is the SPID of the first blocker of newStall, which has been idle longest. The next ones follow it.
const firstHead SPID = 1000

// newStall returns a scene with an idle blocker for each chain, and further requests that are not blocked.
func newStall(unblocked int, chains ...int) *scene {
	s := &scene{sessions: map[SPID]Session{}, census: Occupancy{Waiting: 1, Running: unblocked}}
	waiter := SPID(51)
	for i, length := range chains {
		head := firstHead + SPID(i)
		c := &Client{Session: Session{InTransaction: true, Idle: time.Hour}, ID: uint64(head), InactiveSince: int64(head), Local: true}
		s.sessions[head] = Session{}
		s.census.Add(Occupancy{Inactive: 1, Connections: []Connection{{SPID: head, InUse: true, Held: time.Hour, Client: c}}})
		for range length {
			s.waits = append(s.waits, waitFor(waiter, head, "X"))
			s.census.Add(Occupancy{Running: 1, Connections: []Connection{{SPID: waiter, InUse: true}}})
			waiter++
		}
	}
	return s
}

func (s *scene) with(change func(*scene)) *scene {
	change(s)
	return s
}

// candidates returns the places of the candidates among the chains of newStall.
func (s *scene) candidates() (places []int) {
	for _, b := range s.report(0).Candidates(fleetLimit) {
		places = append(places, int(b.SPID-firstHead))
	}
	return places
}

func atOwnLimit(s *scene) { s.census.AtOwnLimit = s.census.Waiting }

// setAside adds requests to the first chain, and empties the queue.
func setAside(n int) func(*scene) {
	return func(s *scene) {
		s.census.Waiting = 0
		s.census.Add(Occupancy{SetAside: n, Behind: map[SPID]int{firstHead: n}})
	}
}

func TestRequestsBehindASchemaChangeBelongToItsChain(t *testing.T) {
	s := newStall(0, 2, 3)
	s.waits[0].Type = "LCK_M_SCH_M"
	var peer Occupancy
	if err := json.Unmarshal([]byte(`{"set_aside": 9, "behind": {"51": 5, "1000": 3, "7": 1}}`), &peer); err != nil {
		t.Fatal(err)
	}
	s.census.Add(peer)
	r := s.report(0)
	if head := r.Head(); head.SPID != firstHead || head.SetAside != 8 || head.Requests != 10 || head.Connections != 2 || r.Blockers[1].SetAside != 0 {
		t.Errorf("%+v", r.Blockers)
	}
}

func TestCandidates(t *testing.T) {
	silent := func(s *scene) { s.census.Partial = true }
	for name, tc := range map[string]struct {
		*scene
		want []int
	}{
		"a quarter of the limit":              {newStall(30, 13), []int{0}},
		"only the chain with a quarter":       {newStall(0, 10, 13), []int{1}},
		"two blockers":                        {newStall(0, 10, 12), []int{0, 1}},
		"five small ones":                     {newStall(1, 4, 5, 4, 5, 4), []int{0, 1, 2, 3, 4}},
		"35 open edits":                       {newStall(0, 12), []int{0}},
		"half of the longest chain":           {newStall(0, 5, 6, 12), []int{1, 2}},
		"three quarters":                      {newStall(3, 9), []int{0}},
		"less than three quarters":            {newStall(4, 11), nil},
		"one of four requests":                {newStall(3, 1), nil},
		"a silent node":                       {newStall(0, 10, 12).with(silent), nil},
		"a silent node, and a quarter":        {newStall(0, 13).with(silent), []int{0}},
		"nobody waits":                        {newStall(0, 10, 12).with(func(s *scene) { s.census.Waiting = 0 }), nil},
		"a quarter, mostly set aside":         {newStall(30, 1).with(setAside(12)), []int{0}},
		"few set aside, in a quiet pool":      {newStall(0, 1).with(setAside(11)), nil},
		"a tenant's limit":                    {newStall(0, 10, 12).with(atOwnLimit), nil},
		"a tenant's limit, and a quarter":     {newStall(0, 13).with(atOwnLimit), []int{0}},
		"one blocker is working":              {newStall(0, 10, 12).with(func(s *scene) { s.head().Client.InactiveSince = 0 }), nil},
		"one blocker delays a schema change":  {newStall(0, 10, 12).with(func(s *scene) { s.waits[0].Type = "LCK_M_SCH_M" }), nil},
		"a working blocker has a small chain": {newStall(0, 2, 12).with(func(s *scene) { s.head().Client.InactiveSince = 0 }), []int{1}},
		"two block the same requests": {newStall(5, 5, 0).with(func(s *scene) {
			for _, w := range s.waits {
				s.waits = append(s.waits, waitFor(w.Waiter, firstHead+1, "X"))
			}
		}), nil},
	} {
		if got := tc.candidates(); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestWaitersOfOtherProcesses(t *testing.T) {
	for reply, want := range map[string][]int{
		`{"waiting":2,"at_own_limit":2}`: nil,
		`{"waiting":2,"at_own_limit":1}`: {0},
		// The replies of 0.16.0:
		`{"waiting":0,"inactive":0,"running":0,"elsewhere":0,"connections":null}`: nil,
		`{"waiting":2,"inactive":0,"running":0,"elsewhere":0,"connections":null}`: {0},
	} {
		var other Occupancy
		if err := json.Unmarshal([]byte(reply), &other); err != nil {
			t.Fatal(err)
		}
		s := newStall(0, 12).with(atOwnLimit)
		s.census.Add(other)
		if got := s.candidates(); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", reply, got, want)
		}
	}
}

// Older processes read "waiting" as the number of all waiters, and ignore unknown fields.
func TestCensusKeepsItsReleasedFields(t *testing.T) {
	const want = `{"waiting":3,"inactive":0,"running":0,"elsewhere":0,"connections":null,"at_own_limit":2}`
	if got, err := json.Marshal(Occupancy{Waiting: 3, AtOwnLimit: 2}); err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}

// endings returns the seconds in which a timeout of 10 seconds ends a client. stallAt gets the number of earlier endings.
func endings(stallAt func(second, ended int) *scene) (seconds []int) {
	var c Clock
	for second := range 30 {
		if c.Observe(stallAt(second, len(seconds)).report(second), fleetLimit, 10*time.Second) != nil {
			seconds = append(seconds, second)
		}
	}
	return seconds
}

func TestBlockersAreEndedOneAtATime(t *testing.T) {
	got := endings(func(_, ended int) *scene { return newStall(0, [][]int{{10, 12}, {0, 12}, {0, 0}}[ended]...) })
	if !slices.Equal(got, []int{10, 21}) {
		t.Errorf("ended in the seconds %v", got)
	}
	got = endings(func(second, _ int) *scene {
		if second <= 10 {
			return newStall(0, 10, 12).with(func(s *scene) { s.head().Client.Local = false })
		}
		return newStall(0, 0, 12)
	})
	if !slices.Equal(got, []int{21}) {
		t.Errorf("after another node's blocker, ended in the seconds %v", got)
	}
}

// Waiters reach their command timeouts and are replaced, so the longer chain meets each condition in turn.
func TestChangingChainsDoNotRestartTheClock(t *testing.T) {
	got := endings(func(second, _ int) *scene { return newStall(0, 10, 13-second%2) })
	if len(got) == 0 || got[0] != 10 {
		t.Errorf("ended in the seconds %v", got)
	}
}

func TestDescriptionFollowsTheRule(t *testing.T) {
	for want, tc := range map[string]struct {
		*scene
		place   SPID
		timeout time.Duration
	}{
		"after 10s, unless the client sends": {newStall(0, 10, 12), 0, 10 * time.Second},
		"spid 1000 first":                    {newStall(0, 10, 12), 1, 10 * time.Second},
		"could do that":                      {newStall(0, 10, 12), 1, 0},
		"too few":                            {newStall(0, 2, 12), 0, 10 * time.Second},
		"tenant's or user's limit":           {newStall(0, 10, 12).with(atOwnLimit), 0, 10 * time.Second},
		"does not respond":                   {newStall(0, 10, 12).with(func(s *scene) { s.census.Partial = true }), 0, 10 * time.Second},
	} {
		r := tc.report(0)
		b := r.Blockers[slices.IndexFunc(r.Blockers, func(b Blocker) bool { return b.SPID == firstHead+tc.place })]
		if got := r.DescribeTimeout(b, fleetLimit, tc.timeout); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
