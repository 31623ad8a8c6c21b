package sessionpool

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// implicitSession feeds uncommittedWork with the requests and responses of a session under IMPLICIT_TRANSACTIONS.
type implicitSession struct{ uncommittedWork }

func (s *implicitSession) record(text string, pipelined bool) {
	r := readTDS71Request(tds.Header{Type: tds.PacketSQLBatch, Status: tds.StatusEOM}, tds.AppendUTF16(nil, text))
	s.recordRequest(r.work(true, true), pipelined)
}

func (s *implicitSession) send(text string)     { s.record(text, false) }
func (s *implicitSession) pipeline(text string) { s.record(text, true) }

// respond records a whole response, with a DONE token for each command.
func (s *implicitSession) respond(commands ...uint16) {
	for i, command := range commands {
		d := tds.Done{Kind: tds.TokenDone, CurCmd: command}
		if i < len(commands)-1 {
			d.Status = tds.DoneMore
		}
		s.recordDone(d)
	}
}

func TestOnlyTheLastStatementLeavesNothingUncommitted(t *testing.T) {
	const update = "UPDATE entries SET n = 1 "
	for name, tt := range map[string]struct {
		text     string
		commands []uint16
		want     bool
	}{
		"a write":                 {update, []uint16{tds.CurCmdUpdate}, true},
		"a final commit":          {update + "COMMIT", []uint16{tds.CurCmdUpdate, tds.CurCmdCommit}, false},
		"a final rollback":        {update + "ROLLBACK", []uint16{tds.CurCmdUpdate, tds.CurCmdAbort}, false},
		"a final named rollback":  {update + "ROLLBACK TRAN fee", []uint16{tds.CurCmdUpdate, tds.CurCmdAbort}, true},
		"a call after the commit": {"COMMIT EXEC post", []uint16{tds.CurCmdCommit, tds.CurCmdExecute}, true},
	} {
		var s implicitSession
		s.send(tt.text)
		s.respond(tt.commands...)
		if got := s.possible(); got != tt.want {
			t.Errorf("%s: uncommitted work is possible: %t, want %t", name, got, tt.want)
		}
	}
}

// A pipelined request can time out while the statement after the COMMIT is still writing, before its token arrives.
func TestUnfinishedRequestMayWriteAfterItsCommit(t *testing.T) {
	var s implicitSession
	s.send("COMMIT EXEC post")
	s.recordDone(tds.Done{Kind: tds.TokenDone, Status: tds.DoneMore, CurCmd: tds.CurCmdCommit})
	if !s.possible() {
		t.Error("the running procedure's write counts as committed")
	}
}

func TestPipelinedReadDoesNotHideAWrite(t *testing.T) {
	var s implicitSession
	s.send("COMMIT EXEC post")
	s.pipeline("SELECT n FROM entries")
	s.respond(tds.CurCmdCommit, tds.CurCmdExecute)
	s.respond(tds.CurCmdSelect)
	if !s.possible() {
		t.Error("the procedure's write counts as committed")
	}
}

func TestPipelinedReadDoesNotHideANamedRollback(t *testing.T) {
	var s implicitSession
	s.send("EXEC post ROLLBACK TRAN fee")
	s.pipeline("SELECT n FROM entries")
	s.recordDone(tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneMore, CurCmd: tds.CurCmdExecute})
	s.respond(tds.CurCmdAbort)
	if !s.possible() {
		t.Error("a rollback to a savepoint counts as the end of the transaction")
	}
}

func TestReadAfterACommitLeavesNothingUncommitted(t *testing.T) {
	var s implicitSession
	s.send("EXEC post COMMIT")
	s.respond(tds.CurCmdExecute, tds.CurCmdCommit)
	s.send("SELECT n FROM entries")
	s.respond(tds.CurCmdSelect)
	if s.possible() {
		t.Error("the read counts as a write")
	}
}
