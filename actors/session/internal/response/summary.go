// Package response extracts session state from a server's response: errors, row counts, the
// transaction, resets, and changes of database and language. Both pooling modes use it, for the
// responses that they relay and for their own queries. It does no I/O.
package response

import (
	"encoding/binary"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// Format holds the options that determine the layout of a session's tokens.
type Format struct {
	Version          tds.Version
	ColumnEncryption bool
	SensitivityRank  bool
}

// FormatOf returns the format of a session from its login and the features that the server
// acknowledged.
func FormatOf(v tds.Version, login *tds.Login7, acknowledged []tds.Feature) Format {
	level := func(id tds.FeatureID) byte {
		i := slices.IndexFunc(acknowledged, func(f tds.Feature) bool { return f.ID == id && len(f.Data) > 0 })
		if _, asked := login.Feature(id); !asked || i < 0 {
			return 0
		}
		return acknowledged[i].Data[0]
	}
	return Format{v, level(tds.FeatureColumnEncryption) > 0, level(tds.FeatureDataClassification) >= 2}
}

// Begin makes w ready for a message in this format.
func (f Format) Begin(w *tds.Walker, h tds.Handler) {
	w.Handler = h
	w.ColumnEncryption = f.ColumnEncryption
	w.SensitivityRank = f.SensitivityRank
	w.Reset(f.Version)
}

// Summary accumulates the information from a response's tokens.
type Summary struct {
	Failed    bool             // there was an ERROR token, or a DONE with an error bit
	Error     *tds.ServerError // the first error; nil if there was none
	LastError int32            // the number of the last error; 0 if there was none
	Fatal     bool             // the server closes the connection after one of the errors
	RoleError int32            // the last error for which NotPrimary is true; 0 if there was none
	Cancelled bool             // an attention was acknowledged
	Completed bool             // a statement has ended without an error
	Reset     bool             // a reset was acknowledged
	// Raised means that a RAISERROR message arrived, and no row count followed it. If raised WITH SETERROR,
	// such a message sets @@ERROR, although its severity is too low for an error.
	Raised bool
	// IgnoredDuplicate means that an INSERT has skipped a row under IGNORE_DUP_KEY.
	IgnoredDuplicate bool
	// Inserted means that an INSERT has reported rows, which it does not under NOCOUNT ON.
	Inserted bool
	// Overflowed means that a number did not fit its type.
	Overflowed bool
	// UnknownSavepoints is the distinct texts of the errors for a ROLLBACK that named no savepoint or transaction.
	// One empty text stands for all beyond maxUnknownSavepoints.
	UnknownSavepoints []string
	// MissingTable is the text of the last error for an invalid object name that may be that of a #table.
	MissingTable string

	Rows      uint64 // the sum of all row counts
	LastCount uint64 // row count of the last statement; valid if Counted is set
	Counted   bool
	// HidesCount means that the last statement is a call or a query, so it may set @@ROWCOUNT even if
	// Counted is false.
	HidesCount bool

	Transaction Transaction

	Database, Language string // the last reported values; "" if none was reported
	ReturnStatus       int32  // return status of the last procedure
	NoDocument         bool   // sp_xml_preparedocument failed

	refusal      refusalPattern
	doneCount    int
	ranStatement bool // a DONE has ended a statement, or an error has named a procedure
	sawDoneProc  bool // there was a DONEPROC
}

// fatalClass is the lowest severity of errors that end the connection.
const fatalClass = 20

const (
	errorInvalidObject    = 208
	errorOverflow         = 8115
	infoIgnoredDuplicate  = 3604
	infoOverflow          = 3606 // replaces errorOverflow under ANSI_WARNINGS OFF and ARITHABORT OFF
	errorUnknownSavepoint = 6401
	maxUnknownSavepoints  = 32
)

// minRaiserrorNumber is the lowest message number that RAISERROR accepts.
const minRaiserrorNumber = 13000

// Add records a token. Its arguments are those of a tds.Handler.
func (s *Summary) Add(t tds.Token, body []byte, v tds.Version) error {
	s.refusal.recordToken(t)
	switch t {
	case tds.TokenEnvChange:
		return s.recordEnvChange(body)
	case tds.TokenError:
		s.Failed = true
		e, err := tds.DecodeServerError(body, v)
		if err != nil {
			return err
		}
		s.refusal.recordError(e, s.Error == nil)
		if s.Error == nil {
			s.Error = e
		}
		s.LastError = e.Number
		s.Transaction.Nesting.Error(e)
		if e.NotPrimary() {
			s.RoleError = e.Number
		}
		s.Overflowed = s.Overflowed || e.Number == errorOverflow
		s.Fatal = s.Fatal || e.Class >= fatalClass
		if e.Number == errorUnknownSavepoint {
			s.recordUnknownSavepoint(e.Text)
		}
		if e.Number == errorInvalidObject && strings.Contains(e.Text, "#") {
			s.MissingTable = e.Text
		}
		s.ranStatement = s.ranStatement || e.Proc != ""
		s.NoDocument = s.NoDocument || strings.HasSuffix(e.Proc, "sp_xml_preparedocument")
	case tds.TokenInfo:
		if len(body) >= 4 {
			s.recordInfo(binary.LittleEndian.Uint32(body))
		}
	case tds.TokenReturnStatus:
		if len(body) >= 4 {
			s.ReturnStatus = int32(binary.LittleEndian.Uint32(body))
		}
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		d, err := tds.DecodeDone(t, body, v)
		if err != nil {
			return err
		}
		s.recordDone(t, d)
	}
	return nil
}

func (s *Summary) recordInfo(number uint32) {
	s.Raised = s.Raised || number >= minRaiserrorNumber
	s.IgnoredDuplicate = s.IgnoredDuplicate || number == infoIgnoredDuplicate
	s.Overflowed = s.Overflowed || number == infoOverflow
}

func (s *Summary) recordUnknownSavepoint(text string) {
	if len(s.UnknownSavepoints) >= maxUnknownSavepoints && !slices.Contains(s.UnknownSavepoints, text) {
		text = ""
	}
	if !slices.Contains(s.UnknownSavepoints, text) {
		s.UnknownSavepoints = append(s.UnknownSavepoints, text)
	}
}

func (s *Summary) recordDone(t tds.Token, d tds.Done) {
	s.refusal.recordDone(d, s.Fatal)
	s.doneCount++
	s.Failed = s.Failed || d.Status&(tds.DoneError|tds.DoneServerError) != 0
	s.Cancelled = s.Cancelled || d.Status&tds.DoneAttention != 0
	namesStatement := t != tds.TokenDoneProc && d.CurCmd != tds.CurCmdNone && d.CurCmd != 0
	s.ranStatement = s.ranStatement || namesStatement || d.Status&tds.DoneError == 0
	s.Completed = s.Completed || t != tds.TokenDoneProc && d.Status&(tds.DoneError|tds.DoneAttention) == 0
	s.sawDoneProc = s.sawDoneProc || t == tds.TokenDoneProc
	s.HidesCount = t != tds.TokenDone || d.CurCmd == tds.CurCmdExecute || d.CurCmd == tds.CurCmdSelect
	s.Transaction.recordDone(d)
	counted := d.Status&tds.DoneCount != 0
	if counted {
		s.Rows += d.Count
		s.Inserted = s.Inserted || d.CurCmd == tds.CurCmdInsert && d.Count > 0
		s.Raised = s.Raised && t == tds.TokenDoneProc
	}
	if t != tds.TokenDoneProc { // DONEPROC only ends the procedure that returned the rows
		s.LastCount, s.Counted = d.Count, counted
	}
}

func (s *Summary) recordEnvChange(body []byte) error {
	if len(body) == 0 {
		return nil
	}
	switch typ := tds.EnvType(body[0]); {
	case typ == tds.EnvResetConnection:
		s.Reset, s.Counted = true, false
	case typ == tds.EnvDatabase, typ == tds.EnvLanguage, changesTransaction(typ):
		e, err := tds.DecodeEnvChange(body)
		switch {
		case err != nil:
			return err
		case typ == tds.EnvDatabase:
			s.Database = e.New
		case typ == tds.EnvLanguage:
			s.Language = e.New
		default:
			s.Transaction.recordEnvChange(&e)
		}
	}
	return nil
}

// Number is the number of the first error, 0 if there was none.
func (s *Summary) Number() int32 {
	if s.Error == nil {
		return 0
	}
	return s.Error.Number
}

// NotCompiled reports whether the response is that to a text which the server has rejected: a syntax error and
// a single DONE, which for an RPC follows a nonzero return status. Called code can cause the same response, so
// statement.Verdict.Rejected must agree that nothing ran.
func (s *Summary) NotCompiled(request tds.PacketType) bool {
	if !s.hasParseError() || s.doneCount != 1 || s.ranStatement || s.Cancelled {
		return false
	}
	if request == tds.PacketRPC { // an error that aborts the call while it runs leaves no return status
		return s.sawDoneProc && s.ReturnStatus != 0
	}
	return !s.sawDoneProc
}

// syntaxClass is the severity of syntax errors.
const syntaxClass = 15

// hasParseError reports whether the first error is one that the server raises while it parses a text. An error from
// binding proves nothing, because a statement that names a missing table is bound only when it is reached. The
// session's DESIGN.md has the source for each number.
func (s *Summary) hasParseError() bool {
	switch s.Number() {
	case 102, 103, 105, 111, 113, 137, 156, 319, 4145:
		return s.Error.Class == syntaxClass
	}
	return false
}
