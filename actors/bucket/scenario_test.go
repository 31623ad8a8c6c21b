package bucket

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/actors/queue"
	"sluice.internal/sluice.git/backend"
)

var update = flag.Bool("update", false, "rewrite the expected effects in testdata")

// TestScenarios replays testdata/*.txt. A line "> message" is passed to a state, and the lines below
// it are the expected effects and counts.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios:", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			got := replay(t, want)
			if *update {
				if err := os.WriteFile(name, got, 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			compare(t, string(got), string(want))
		})
	}
}

func compare(t *testing.T, got, want string) {
	t.Helper()
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(g), len(w)) {
		a, b := "(end)", "(end)"
		if i < len(g) {
			a = g[i]
		}
		if i < len(w) {
			b = w[i]
		}
		if a != b {
			t.Fatalf("line %d:\n got %s\nwant %s\nIf this is right, rewrite the file with -update.", i+1, a, b)
		}
	}
}

func replay(t *testing.T, file []byte) []byte {
	var out bytes.Buffer
	s := &script{
		state: newState(Settings{Limit: 2, MaxParallelLogins: 4, ReverifyAfter: time.Hour}),
		now:   epoch, requests: map[string]*Request{}, conns: map[string]*backend.Conn{}, names: map[any]string{}, then: map[string]*Request{},
	}
	for lines := bufio.NewScanner(bytes.NewReader(file)); lines.Scan(); {
		line := lines.Text()
		switch {
		case strings.HasPrefix(line, "> "):
			s.state.now = s.now
			effects, err := s.message(strings.Fields(line[2:]))
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			fmt.Fprintln(&out, line)
			for len(effects) > 0 {
				e := effects[0]
				effects = effects[1:]
				if _, again := e.(doServeNext); again {
					effects = append(effects, s.state.serveNext()...)
					continue
				}
				fmt.Fprintln(&out, "   ", s.effect(e))
			}
			for _, e := range s.enqueued() {
				fmt.Fprintln(&out, "   ", e)
			}
			if s.reports && s.state.reportDue(strings.HasPrefix(line, "> tick")) {
				fmt.Fprintln(&out, "   ", s.report())
			}
			fmt.Fprintln(&out, "    =", s.counts())
		case line == "" || strings.HasPrefix(line, "#"):
			fmt.Fprintln(&out, line)
		}
	}
	return out.Bytes()
}

// script runs the messages of one file.
type script struct {
	state    *state
	now      time.Time
	requests map[string]*Request // each session's latest request
	conns    map[string]*backend.Conn
	names    map[any]string // display names of requests and connections
	then     map[string]*Request
	reports  bool // include usage reports in the output
	waiting  []*Request
}

// enqueued lists the requests that the last message has queued.
func (s *script) enqueued() (out []string) {
	before := s.waiting
	s.waiting = s.state.queuedRequests()
	for _, r := range s.waiting {
		if !slices.Contains(before, r) {
			out = append(out, "enqueue "+s.names[r])
		}
	}
	return out
}

var errWords = map[string]error{
	"dial": errDial, "password": errPassword, "database": errDatabase, "timeout": errors.New("timeout"), "clean": errors.New("not reset"), "lost": errSlotLost,
	"away": errUnreachable, "hung": errHung, "later": errDatabaseUnavailable, "given_up": errNoLoginResponse, "access": refusedWith(916, 4060, 18456),
}

var giveBacks = map[string]GiveBack{"unused": Unused, "used": Used, "broken": Broken, "gone": Gone, "known": Known}

// message passes one message to the state. args are its name, its subject, and options as name=value.
func (s *script) message(args []string) ([]effect, error) {
	opt := map[string]string{}
	var words []string
	for _, a := range args {
		if k, v, ok := strings.Cut(a, "="); ok {
			opt[k] = v
		} else {
			words = append(words, a)
		}
	}
	about := ""
	if len(words) > 1 {
		about = words[1]
	}
	st, r, c, err := s.state, s.requests[about], s.conns[about], errWords[opt["err"]]
	if name := opt["err"]; name != "" && err == nil {
		return nil, fmt.Errorf("unknown error %q", name)
	}
	switch words[0] {
	case "acquire":
		id, err := strconv.Atoi(about[1:])
		if err != nil {
			return nil, err
		}
		user, db, _ := strings.Cut(opt["key"], "/")
		r = request(actor.ID(id), user, db, opt["pass"])
		r.Dedicated = opt["dedicated"] != ""
		if opt["shared"] != "" {
			r.Key.Transaction = true
			r.AnswerOnly = opt["shared"] == "login"
			if r.Trusted = opt["shared"] == "request"; r.Trusted {
				r.Login = nil
			}
			print, err := strconv.Atoi(cmp.Or(opt["print"], "0"))
			if err != nil {
				return nil, err
			}
			r.Print = uint64(print)
		}
		r.arrived, r.deadline = s.now, s.now.Add(time.Minute)
		r.AtOnce = opt["atonce"] != ""
		if wait := opt["wait"]; wait != "" {
			d, err := time.ParseDuration(wait)
			if err != nil {
				return nil, err
			}
			r.deadline = s.now.Add(d)
		}
		s.requests[about], s.names[r] = r, about
		return st.acquire(r, s.now), nil
	case "advance":
		d, err := time.ParseDuration(about)
		s.now = s.now.Add(d)
		return nil, err
	case "settings":
		set, err := settingsOf(st.settings, opt)
		return st.configure(set), err
	case "governed":
		st.entitlement.governed, s.reports = true, true
		return nil, nil
	case "entitle":
		slots, err := strconv.Atoi(opt["slots"])
		if err != nil {
			return nil, err
		}
		version, err := strconv.ParseUint(opt["version"], 10, 64)
		return st.entitle(Entitle{Version: version, Slots: slots, Force: opt["force"] != ""}), err
	case "tick":
		if opt["warm"] != "" {
			return st.tick(s.now, &backend.Key{User: "warm", Database: "db"}), nil
		}
		return st.tick(s.now, nil), nil
	case "retry":
		b := &st.reach.serverBreaker
		if about != "server" {
			b = st.reach.unavailable[destination{database: about}]
		}
		return st.retry(b), nil
	case "recycle":
		return st.recycle(s.now), nil
	case "shut":
		return st.shut(), nil
	case "pause":
		return st.pause(), nil
	case "resume":
		return st.resume(), nil
	case "timedOut":
		return st.refuseTimedOut(s.now), nil
	case "queueFailed":
		next := queue.NewState[*Request](0)
		st.queue.runOnQueue = func(f func(*queue.State[*Request])) { f(next) }
		return st.refillQueue(), nil
	case "warmed":
		k := backend.Key{User: "warm", Database: "db"}
		d := s.dialOf(nil)
		if d == nil {
			return nil, fmt.Errorf("no such dial")
		}
		return st.handleUnclaimedDialResult(d, logins.ID{Key: k, Digest: Digest{1}}, s.opened(k, err), err, s.now), nil
	}
	switch {
	case r != nil:
		return s.ofRequest(words, r, opt, err)
	case c != nil:
		switch words[0] {
		case "closed":
			then := s.then[about]
			delete(s.then, about)
			return st.handleCloseResult(then), nil
		case "cleaned":
			return st.handleCleanResult(c, opt["check"] != "", err, s.now), nil
		case "died":
			out, _ := st.handleConnDeath(c)
			return out, nil
		}
	}
	return nil, fmt.Errorf("unknown message or subject")
}

func (s *script) ofRequest(words []string, r *Request, opt map[string]string, err error) ([]effect, error) {
	st := s.state
	switch words[0] {
	case "dialed":
		d := s.dialOf(r)
		if d == nil {
			return nil, fmt.Errorf("no such dial")
		}
		c := s.opened(r.Key, err)
		if took := opt["took"]; took != "" {
			d, err := time.ParseDuration(took)
			if err != nil {
				return nil, err
			}
			c.Born = s.now.Add(-d)
		}
		return st.handleDialResult(d, c, err, s.now), nil
	case "closed": // reports the close of a revoked dedicated lease's socket
		return st.handleCloseResult(nil), nil
	case "down":
		return st.handleSessionDown(r.Session, s.now), nil
	case "deadOnGrant":
		return st.regrantAfterDeadConn(r, st.conns.leases[r.Session], s.now), nil
	case "withdraw":
		return st.withdraw(r), nil
	case "release":
		if c := st.conns.leases[r.Session]; c != nil && c.Conn != nil && words[2] == "known" {
			c.Conn.Session.Owner = uint64(r.Session)
			c.Conn.Session.Print = r.Print
		}
		how, ok := giveBacks[words[2]]
		if !ok {
			return nil, fmt.Errorf("release how?")
		}
		id := uint64(0)
		if l := st.conns.leases[r.Session]; l != nil {
			id = l.ID
		}
		if n := opt["lease"]; n != "" {
			id, _ = strconv.ParseUint(n, 10, 64)
		}
		return st.release(r.Session, id, how, s.now), nil
	}
	return nil, fmt.Errorf("unknown message")
}

// dialOf returns the oldest dial in progress for r.
func (s *script) dialOf(r *Request) *dial {
	for _, d := range s.state.conns.dials {
		if d.req == r {
			return d
		}
	}
	return nil
}

func settingsOf(set Settings, opt map[string]string) (Settings, error) {
	for k, v := range opt {
		n, nerr := strconv.Atoi(v)
		d, derr := time.ParseDuration(v)
		var err error
		switch k {
		case "limit":
			set.Limit, err = n, nerr
		case "reserve":
			set.Reserve, err = n, nerr
		case "min_idle":
			set.MinIdle, err = n, nerr
		case "logins":
			set.MaxParallelLogins, err = n, nerr
		case "max_idle_time":
			set.MaxIdleTime, err = d, derr
		case "max_lifetime":
			set.MaxLifetime, err = d, derr
		case "check_every":
			set.CheckEvery, err = d, derr
		case "reverify":
			set.ReverifyAfter, err = d, derr
		default:
			err = fmt.Errorf("unknown setting %q", k)
		}
		if err != nil {
			return set, err
		}
	}
	return set, nil
}

// opened returns a new connection for a successful dial, or nil if err is set.
func (s *script) opened(k backend.Key, err error) *backend.Conn {
	if err != nil {
		return nil
	}
	c := newConn(k, s.now)
	c.Answer = &backend.Answer{}
	name := fmt.Sprintf("c%d", len(s.conns)+1)
	s.conns[name], s.names[c] = c, name
	return c
}
