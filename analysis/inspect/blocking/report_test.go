package blocking

import (
	"strings"
	"testing"
	"time"
)

const testLimit = 8

var epoch = time.Unix(1e9, 0)

// scene is a server and a fleet at one moment.
type scene struct {
	waits    []Wait
	sessions map[SPID]Session
	census   Occupancy
	age      time.Duration // of the answer
}

// newScene returns a stall in which the idle client with SPID 51 blocks a quarter of the pool.
func newScene() *scene {
	s := &scene{sessions: map[SPID]Session{}, census: Occupancy{Waiting: 1}}
	s.addBlocker(51)
	return s
}

func (s *scene) addBlocker(spid SPID) *Client {
	c := &Client{Session: Session{Host: "till", InTransaction: true, Idle: time.Hour}, ID: uint64(spid), InactiveSince: int64(spid), Local: true}
	s.sessions[spid] = Session{Host: "on the server"}
	s.waits = append(s.waits, waitFor(spid+1, spid, "X"), waitFor(spid+2, spid+1, "S"))
	s.census.Add(Occupancy{Inactive: 1, Running: 2, Connections: []Connection{
		{SPID: spid, InUse: true, Held: time.Hour, Client: c}, {SPID: spid + 1, InUse: true}, {SPID: spid + 2, InUse: true},
	}})
	return c
}

func (s *scene) head() *Connection { return &s.census.Connections[0] }

func (s *scene) report(second int) *Report {
	now := epoch.Add(time.Duration(second) * time.Second)
	a := NewAnswer(s.waits, s.sessions)
	a.AskedAt = now.Add(-s.age)
	return NewReport(a, s.census, now)
}

// firstExpiry returns the second in which a timeout of 10 seconds ends a client, or -1.
func firstExpiry(reportAt func(second int) *Report) int {
	var c Clock
	for second := range 100 {
		if c.Observe(reportAt(second), testLimit, 10*time.Second) != nil {
			return second
		}
	}
	return -1
}

func TestWhoIsNamedAndEnded(t *testing.T) {
	for name, tc := range map[string]struct {
		change     func(*scene)
		finding    Finding
		kill, ends bool
		remedy     string
	}{
		"an idle client":       {func(*scene) {}, OwnClient, true, true, "disconnect it"},
		"a node is silent":     {func(s *scene) { s.census.Partial = true }, OwnClient, true, true, "disconnect it"},
		"on another node":      {func(s *scene) { s.head().Client.Local = false }, OwnClient, true, false, "disconnect it"},
		"no transaction":       {func(s *scene) { s.head().Client.InTransaction = false }, OwnClient, true, false, "disconnect it"},
		"an unread result":     {func(s *scene) { s.head().Client.NotReading = true }, OwnClient, true, false, "disconnect it"},
		"nobody waits":         {func(s *scene) { s.census.Waiting = 0 }, OwnClient, true, false, "disconnect it"},
		"a waiter is outside":  {func(s *scene) { s.census.Connections[2].SPID = 99 }, OwnClient, true, false, "disconnect it"},
		"a running client":     {func(s *scene) { s.head().Client.InactiveSince = 0 }, OwnClient, false, false, "still working"},
		"a later transaction":  {func(s *scene) { s.head().Client.Idle = s.age / 2 }, OwnClient, false, false, "still working"},
		"a later client":       {func(s *scene) { s.head().Held = s.age / 2 }, Ended, false, false, "finished since"},
		"back in the pool":     {func(s *scene) { *s.head() = Connection{SPID: 51} }, Ended, false, false, "finished since"},
		"an ended session":     {func(s *scene) { clear(s.sessions) }, Ended, false, false, "finished since"},
		"outside":              {func(s *scene) { s.head().SPID = 99 }, Outside, false, false, "a DBA"},
		"perhaps outside":      {func(s *scene) { s.head().SPID, s.census.Partial = 99, true }, Unidentified, false, false, "BACKENDS"},
		"two with that SPID":   {func(s *scene) { s.addBlocker(51) }, Unidentified, false, false, "BACKENDS"},
		"no session":           {func(s *scene) { s.waits[0].Blocker = -2 }, NoSession, false, false, "orphaned"},
		"a deadlock":           {func(s *scene) { s.waits = append(s.waits, waitFor(51, 52, "X")) }, Deadlock, false, false, "by itself"},
		"an outside ALTER":     {func(s *scene) { s.waits = append(s.waits, waitFor(70, 51, "SCH_M")) }, OwnClient, false, false, "schema change of spid 70"},
		"the head's own ALTER": {func(s *scene) { s.waits[0].Type = "LCK_M_SCH_S" }, OwnClient, true, false, "schema change"},
		"short timeouts":       {func(s *scene) { s.waits[0].For, s.waits[1].For = 0, 0 }, OwnClient, true, true, "disconnect it"},
	} {
		s := newScene()
		s.age = time.Second
		tc.change(s)
		b, ends := s.report(0).Blockers[0], firstExpiry(s.report) >= 0
		if b.Finding != tc.finding || b.MayKill() != tc.kill || ends != tc.ends || !strings.Contains(b.Remedy(), tc.remedy) {
			t.Errorf("%s: %s, KILL %v, ended %v: %s", name, b.Finding, b.MayKill(), ends, b.Remedy())
		}
		if tc.finding == OwnClient && b.Host != "till" || tc.finding == Outside && b.Host != "on the server" {
			t.Errorf("%s: host %q", name, b.Host)
		}
	}
}

func TestMissingAnswerIsNotAnEmptyOne(t *testing.T) {
	unrelated := []Wait{waitFor(91, 90, "X")}
	for name, tc := range map[string]struct {
		change  func(*scene)
		nothing bool
	}{
		"no waits":                  {func(s *scene) { s.waits = nil }, true},
		"a brief wait":              {func(s *scene) { s.waits = []Wait{{Waiter: 53, Blocker: 52}} }, true},
		"another application's":     {func(s *scene) { s.waits = unrelated }, true},
		"perhaps a silent node's":   {func(s *scene) { s.waits, s.census.Partial = unrelated, true }, false},
		"clients on another server": {func(s *scene) { s.waits, s.census.Elsewhere = nil, 1 }, false},
		"a stale answer":            {func(s *scene) { s.age = MaxAge + 1 }, false},
	} {
		s := newScene()
		tc.change(s)
		if r := s.report(0); r.NothingBlocked() != tc.nothing || r.Head() != nil || firstExpiry(s.report) >= 0 {
			t.Errorf("%s: %+v", name, r)
		}
	}
	if r := NewReport(nil, Occupancy{}, epoch); r.NothingBlocked() {
		t.Errorf("without an answer: %+v", r)
	}
}

func TestConditionsMustHoldThroughout(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *scene, second int)
		want   int
	}{
		"no change":      {func(*scene, int) {}, 10},
		"older answers":  {func(s *scene, _ int) { s.age = 2 * time.Second }, 12},
		"no new answers": {func(s *scene, second int) { s.age = time.Duration(max(second-9, 0)) * time.Second }, -1},
		"a request":      {func(s *scene, second int) { s.head().Client.InactiveSince += int64(min(second/7, 1)) }, 17},
		"an empty queue": {func(s *scene, second int) { s.census.Waiting = second % 8 }, -1},
		"an earlier blocker on another node": {func(s *scene, second int) {
			if second <= 10 {
				s.addBlocker(41).Local = false
			}
		}, 21},
	} {
		got := firstExpiry(func(second int) *Report {
			s := newScene()
			tc.change(s, second)
			return s.report(second)
		})
		if got != tc.want {
			t.Errorf("%s: ended in second %d, want %d", name, got, tc.want)
		}
	}
	if got := firstExpiry(func(round int) *Report { return newScene().report(20 * round) }); got >= 0 {
		t.Errorf("ended after a gap between the answers, in round %d", got)
	}
}

func TestScope(t *testing.T) {
	server, azure := Scope{Address: "a:1"}, Scope{Address: "a:1", Database: "Shop"}
	if !server.Covers("a:1", "other") || server.Covers("b:1", "other") || !azure.Covers("a:1", "shop") || azure.Covers("a:1", "other") {
		t.Error("a scope covers the wrong connections")
	}
}
