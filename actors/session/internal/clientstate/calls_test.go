package clientstate

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/statement"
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
