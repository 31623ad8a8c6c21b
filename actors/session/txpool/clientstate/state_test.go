package clientstate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/loginvalues"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// library is a Code whose summaries the test controls.
type library struct {
	summaries map[string]*statement.Module // nil: not analyzed yet
	hidden    []storedcode.Call
}

func (l *library) Procedure(n statement.ObjectName) *statement.Module {
	call := storedcode.Call{Ref: statement.Reference{Name: tds.DecodeUTF16(n.Name)}}
	m, hidden := l.Summary(call)
	if hidden {
		call.Hidden = m
		l.hidden = append(l.hidden, call)
	}
	return m
}

func (l *library) Ran(v *statement.Verdict) (calls []storedcode.Call) {
	calls, l.hidden = l.hidden, nil
	for _, ref := range v.Unread() {
		calls = append(calls, storedcode.Call{Ref: ref})
	}
	return calls
}

func (l *library) Summary(c storedcode.Call) (*statement.Module, bool) {
	m := l.summaries[c.Ref.Name]
	return m, m != nil && strings.HasPrefix(m.Unseen(), "hidden")
}

func (*library) Triggers(statement.ObjectName) *statement.Module                     { return statement.Nothing() }
func (*library) RecordReads(*storedcode.Reads, *statement.Verdict, *tds.ServerError) {}
func (*library) CheckReads(*storedcode.Reads) (readonly.Obstacle, string)            { return readonly.None, "" }

func (*library) ReadsPlainly(v *statement.Verdict) bool { return v.Obstacle() == readonly.None }

func (*library) Names() *statement.Names { return statement.NewNames(nil, nil) }
func (*library) Defined(storedcode.Call) {}
func (*library) UncommittedCode() bool   { return false }
func (*library) TransactionEnded(bool)   {}
func (*library) RolledBack()             {}
func (*library) Concluded(bool)          {}

func module(body string) *statement.Module {
	return statement.Judge{Code: new(library)}.Module("CREATE PROCEDURE p AS " + body)
}

const (
	opensKey     = "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"
	identityHold = 10 * time.Millisecond
)

// stateDriver stands in for txpool: it carries out the decisions of a State. Its simulated server reports
// only transactions.
type stateDriver struct {
	State
	library
	fsm txstate.Machine
	age time.Duration
}

func newShell() *stateDriver {
	s := &stateDriver{library: library{summaries: map[string]*statement.Module{}}}
	login := &Login{Policy: &Policy{IdentityHold: identityHold, Habits: new(Habits), Server: new(ServerFacts)}}
	login.Recovers = true
	login.Format.Version = tds.V74
	login.Own = loginvalues.Of(&tds.Login7{HostName: "web1"}, &login.Key, &backend.Match{DetectHost: true})
	s.State = New(login, &s.fsm, &s.library)
	return s
}

func (s *stateDriver) step(e txstate.Event) txstate.Decision {
	d := s.fsm.Step(e)
	if d.Release {
		s.Detach(d.How == bucket.Used)
	}
	return d
}

func (s *stateDriver) run(text string, failed bool) {
	v := statement.Judge{Code: &s.library}.Batch(tds.AppendUTF16(nil, text), true, *s.Settings())
	c := Conclusion{Verdict: &v, Plan: new(prepared.Plan), Needs: s.Plan(Request{Verdict: &v, Type: tds.PacketSQLBatch, Analyzed: true, Complete: true})}
	c.Outcome = lastvalues.Outcome{Response: &response.Summary{Failed: failed}, Effects: v.Effects, Type: tds.PacketSQLBatch, Analyzed: true}
	if s.step(txstate.Event{Kind: txstate.EvRequest}).Act == txstate.ActAcquire {
		s.step(txstate.Event{Kind: txstate.EvGranted})
		s.Attach(serversession.Of(&backend.Conn{Answer: new(backend.Answer)}, prepared.NewStore(prepared.Limits{}), nil), 1, 0, s.Settings())
	}
	s.step(txstate.Event{Kind: txstate.EvReady})
	change, changes := map[string]txstate.Event{"BEGIN TRAN": {Kind: txstate.EvBegan, Transaction: 1}, "COMMIT": {Kind: txstate.EvEnded}}[text]
	c.Response.Transaction.Changed, c.Response.Transaction.Descriptor = changes, change.Transaction
	s.Apply(&c)
	if changes {
		s.step(change)
	}
	c.Decide()
	s.keepTransaction(readonly.Writes) // the driver releases no transactions
	s.step(c.Event)
	s.step(txstate.Event{Kind: txstate.EvWritten})
	s.Finished(s.age)
}

func (s *stateDriver) next(cause idlepolicy.Cause) idlepolicy.Decision {
	c := s.Idle(s.age)
	return idlepolicy.Next(&c, cause, idlepolicy.Quiet, s.age-s.IdleSince())
}

func (s *stateDriver) wake(cause idlepolicy.Cause) {
	for s.fsm.Held() {
		s.Refresh(time.Time{}, s.age)
		switch d := s.next(cause); d.Step {
		case idlepolicy.Keep:
			return
		case idlepolicy.Release:
			s.step(txstate.Event{Kind: s.Releasing(d.Reason)})
		default:
			s.RevisePins(time.Time{})
		}
	}
}

// wakes reports whether a review is due, now or later.
func (s *stateDriver) wakes() bool {
	d := s.next(idlepolicy.Timer)
	return d.Step != idlepolicy.Keep || d.After > 0
}

// stayIdle lets time pass. It reviews the client only at the times that the decisions request.
func (s *stateDriver) stayIdle(d time.Duration) {
	end := s.age + d
	for s.wakes() && s.age+s.next(idlepolicy.Timer).After <= end {
		s.age += s.next(idlepolicy.Timer).After
		s.wake(idlepolicy.Timer)
	}
	s.age = end
}

// In any order of requests, lookups, lost permissions and wake-ups, state is never dropped, and
// harmless code no longer pins once it has been read.
func TestRandomSchedules(t *testing.T) {
	names := []string{"plain", "other", "brief", "lasting"}
	truth := map[string]*statement.Module{
		"plain": module("RETURN"), "other": module("SELECT 1"), "lasting": module(opensKey),
		"brief": module(opensKey + " SELECT 1 / a FROM t CLOSE SYMMETRIC KEY k"),
	}
	ends := map[idlepolicy.Reason]int{}
	for seed := range uint64(2000) {
		s, random := newShell(), rand.New(rand.NewPCG(seed, 0))
		hasState, unknown := false, map[string]bool{}
		stateful := names[2+seed%2] // only one stateful procedure, because "brief" would close the key of "lasting"
		for range 25 {
			name := []string{"plain", "other", "plain", "other", stateful}[random.IntN(5)]
			switch random.IntN(9) {
			case 0, 1, 2:
				failed := hasState || random.IntN(4) == 0
				s.run("EXEC "+name, failed)
				hasState = hasState || name == "lasting" || name == "brief" && failed
				unknown[name] = s.summaries[name] != truth[name]
			case 3:
				s.run([]string{"BEGIN TRAN", "COMMIT", "COMMIT", "SELECT 1"}[random.IntN(4)], false)
			case 4:
				s.summaries[name], unknown[name] = truth[name], false
			case 5: // several procedures may call the same hidden procedure
				s.summaries[name] = []*statement.Module{nil, statement.Unreadable("hidden a"), statement.Unreadable("hidden b")}[random.IntN(3)]
			case 6:
				s.wake(idlepolicy.NeedsOther)
			default:
				s.stayIdle(time.Duration(random.IntN(1500)) * time.Millisecond)
			}
			mustKeep := hasState || s.fsm.Open() || slices.Contains(slices.Collect(maps.Values(unknown)), true)
			switch rest := s.Idle(s.age); {
			case mustKeep && (rest.Reason == idlepolicy.NotKept || rest.Reason == idlepolicy.AwaitsNextRead):
				t.Fatalf("seed %d: the backend is not kept; state %v, unknown code %v", seed, hasState, unknown)
			case s.MayRunLookup(s.fsm.Open(), s.age) && s.fsm.Open(), rest.Reclaimable && (s.fsm.Open() || s.calls.anyUnread()):
				t.Fatalf("seed %d: %+v", seed, rest)
			case rest.Reason == idlepolicy.UnreadCode && !s.MayRunLookup(s.fsm.Open(), s.age+time.Second):
				t.Fatalf("seed %d: a lookup cannot get the holder's connection", seed)
			}
		}
		s.run("COMMIT", false)
		s.summaries = truth
		s.stayIdle(hiddenCodeRetryInterval + identityHold)
		if s.fsm.Held() != hasState || s.PinnedBy(statement.UnseenCode) || s.wakes() {
			t.Fatalf("seed %d: state %v, but %+v with pins %v", seed, hasState, s.Idle(s.age), s.Pins())
		}
		ends[s.Reason()]++
	}
	if ends[idlepolicy.NotKept] < 200 || ends[idlepolicy.Pinned] < 200 {
		t.Errorf("the schedules ended with %v", ends)
	}
}

// Code that is missing now may have left state while it existed.
func TestCodeThatHasGoneKeepsItsPin(t *testing.T) {
	for name, before := range map[string]func(*stateDriver){
		"the client has dropped it": func(s *stateDriver) {
			s.run("EXEC p", false)
			s.run("DROP PROCEDURE p", false)
		},
		"its database is offline": func(s *stateDriver) {
			s.summaries["p"] = statement.Unreadable("hidden")
			s.run("EXEC p", false)
		},
	} {
		s := newShell()
		before(s)
		s.summaries["p"] = statement.Missing()
		s.stayIdle(time.Minute)
		if s.Reason() != idlepolicy.Pinned {
			t.Errorf("%s: %q", name, s.Reason())
		}
	}
}

func TestCallsAreBounded(t *testing.T) {
	s := newShell()
	for i := range 2 * maxCalls {
		s.summaries[fmt.Sprint("p", i)] = statement.Unreadable("hidden")
		s.run(fmt.Sprint("EXEC p", i), false)
	}
	if len(s.Calls()) != maxCalls {
		t.Errorf("%d calls", len(s.Calls()))
	}
	for _, c := range s.Calls() {
		s.summaries[c.Ref.Name] = statement.Nothing()
	}
	s.stayIdle(time.Minute)
	if s.Reason() != idlepolicy.Pinned {
		t.Error("the calls beyond the limit were forgotten")
	}
}

func TestPressureReclaimsOnlyHiddenCode(t *testing.T) {
	for want, summary := range map[idlepolicy.Reason]*statement.Module{idlepolicy.UnreadCode: nil, idlepolicy.Pinned: module(opensKey), idlepolicy.NotKept: statement.Unreadable("hidden")} {
		s := newShell()
		s.summaries["p"] = summary
		s.run("EXEC p", false)
		s.wake(idlepolicy.Pressure)
		if got, intact := s.Reason(), s.Arrived(false); got != want || intact != (want != idlepolicy.NotKept) {
			t.Errorf("got %q, want %q; intact: %v", got, want, intact)
		}
	}
}

func TestLendsOnlyASessionThatStaysAsItIs(t *testing.T) {
	for text, want := range map[string]bool{"SELECT 1": true, "BEGIN TRAN": false, "SET NOEXEC ON": false, "EXECUTE AS USER = 'u'": false, "INSERT BULK t (a int)": false} {
		for _, failed := range []bool{false, true} {
			s := newShell()
			s.values.Expect(lastvalues.Reads(statement.NeedsError, false))
			s.run("EXEC p", false)
			s.run(text, failed)
			if got := s.MayRunLookup(s.fsm.Open(), s.age); got != (want && !failed) {
				t.Errorf("%s, failed %v: lends %v", text, failed, got)
			}
		}
	}
}

func TestLateLookupsNeedTheClientsOwnValues(t *testing.T) {
	s := newShell()
	s.run("BEGIN TRAN", false)
	for _, c := range []struct {
		doubt        storedcode.Doubt
		lacks, waits bool
	}{
		{storedcode.Doubt{}, false, false},
		{storedcode.Doubt{Unsearched: true}, true, false},
		{storedcode.Doubt{Hidden: true}, true, false},
		{storedcode.Doubt{Unread: true}, true, true},
		{storedcode.Doubt{Unread: true, Unsearched: true}, true, true},
		{storedcode.Doubt{Unread: true, Used: statement.LoginHostName}, true, true},
	} {
		if lacks, waits := s.Lacks(Assumed(c.doubt)) != 0, s.AwaitsLookup(c.doubt); lacks != c.lacks || waits != c.waits {
			t.Errorf("%+v: lacks %v, waits %v", c, lacks, waits)
		}
	}
}
