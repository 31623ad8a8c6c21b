package clientstate

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
)

// changedLibrary is a Code whose client may have uncommitted DDL.
type changedLibrary struct {
	Code
	uncommitted bool
}

func (l *changedLibrary) UncommittedCode() bool { return l.uncommitted }

// Until the client commits its DDL, a lookup may return another definition than the one that has run.
func TestCallsAreNotResolvedDuringUncommittedDDL(t *testing.T) {
	s := newShell()
	code := &changedLibrary{Code: &s.library, uncommitted: true}
	s.calls.code = code
	s.run("BEGIN TRAN", false)
	s.run("EXEC p", false)

	s.summaries["p"] = module("RETURN")
	if unread := s.CodeRead(time.Time{}); !unread {
		t.Error("the call was resolved with the committed definition")
	}

	s.summaries["p"], code.uncommitted = module(opensKey), false
	s.run("COMMIT", false)
	if !s.PinnedBy(statement.OpenKey) || !s.fsm.Held() {
		t.Errorf("the open key is lost; pins: %v", s.Pins())
	}
}

// TRY hides the error that may have skipped the procedure's cleanup. That still counts when code
// that was unread or unreadable at the call is read later.
func TestCallInsideTryMayHaveFailed(t *testing.T) {
	hidden, brief := statement.Unreadable("hidden"), module(opensKey+" SELECT 1 / a FROM t CLOSE SYMMETRIC KEY k")
	for name, summaries := range map[string][]*statement.Module{
		"unread": {nil, brief}, "unread, then unreadable": {nil, hidden, brief}, "unreadable": {hidden, brief},
	} {
		for text, want := range map[string]bool{
			"EXEC p": false,
			"BEGIN TRY EXEC p END TRY BEGIN CATCH END CATCH":         true,
			"BEGIN TRY EXEC('EXEC p') END TRY BEGIN CATCH END CATCH": true,
		} {
			s := newShell()
			s.summaries["p"] = summaries[0]
			s.run(text, false)
			for _, m := range summaries[1:] {
				s.summaries["p"] = m
				s.CodeRead(time.Time{})
			}
			if s.PinnedBy(statement.OpenKey) != want {
				t.Errorf("%s: %s: pins %v", name, text, s.Pins())
			}
		}
	}
}

// One pin stands for the calls of a name in all databases.
func TestPinLastsUntilEveryCallOfANameIsRead(t *testing.T) {
	s := newShell()
	s.run("EXEC p", false)
	s.calls.add(s.calls.list()[0]) // the same name, called after a USE
	s.calls.code = &firstReadLibrary{Code: &s.library}
	if unread := s.CodeRead(time.Time{}); !unread || !s.PinnedBy(statement.UnseenCode) {
		t.Errorf("unread: %t; pins: %v", unread, s.Pins())
	}
}

// firstReadLibrary is a Code that has read only the first call that it is asked about.
type firstReadLibrary struct {
	Code
	asked bool
}

func (l *firstReadLibrary) Summary(storedcode.Call) (m *statement.Module, hidden bool) {
	if !l.asked {
		l.asked, m = true, statement.Nothing()
	}
	return m, false
}

// A dropped database's code can never be read, and may have left state.
func TestUnreadCallOfADroppedDatabaseStaysPinned(t *testing.T) {
	for _, summary := range []*statement.Module{nil, statement.Missing()} {
		s := newShell()
		s.run("EXEC d.dbo.p", false)
		s.run("DROP DATABASE d", false)
		s.summaries["p"] = summary
		s.stayIdle(time.Minute)
		if s.Reason() != idlepolicy.Pinned {
			t.Errorf("with the summary %v: %q", summary, s.Reason())
		}
	}
}
