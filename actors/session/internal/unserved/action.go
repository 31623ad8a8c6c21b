package unserved

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// Rollback is the way in which a request rolls back.
type Rollback uint8

// The values of Rollback.
const (
	NoRollback    Rollback = iota
	MayRollBack            // it has a ROLLBACK that may not run
	NamedRollback          // it starts with a ROLLBACK that has a name or is part of a branch
	RollsBack              // it starts by rolling back any open transaction
)

// Action is what a request would do, as far as a Mark depends on it. It is computed only for a skipped request, and for
// the requests of a client that has a mark.
type Action struct {
	Writes        bool // it may do more than read, lock, set options, use #tables, or begin or end a transaction
	Reads         bool // it queries, and does not write
	Locks         bool // it reads with a lock hint, or takes an application lock
	NeedsEarlier  bool // it reads a value of an earlier request, such as @@IDENTITY
	ReadsIdentity bool // that value is @@IDENTITY or SCOPE_IDENTITY()
	PreparesWrite bool // if that call fails, the driver never executes the statement
	FillsScratch  bool // it changes the rows of an older #table, which later writes may copy
	Resets        bool // it is a call of sp_reset_connection

	Rollback      Rollback
	NamesRollback bool // a ROLLBACK may only return to a savepoint
	Begins        bool // it has a BEGIN TRANSACTION
	Opens         bool // it would leave that transaction open
	Commits       bool // it may commit a transaction that it has not begun
	// Commit is the request's final COMMIT, with any BEGIN that is chained to it. It is nil unless a rollback and an error
	// can take the place of the whole request.
	Commit  *tds.TransMgr
	Manager bool // it is a transaction manager request
	// ReplacesCommit means that the node has written this rollback; see FailsCommit.
	ReplacesCommit bool

	Tables []string // the tables and procedures that it may write, for the log

	exact   uint64 // identifies its text and parameters; 0 if they are unknown
	shape   uint64 // identifies its text without values; 0 if that is unknown
	named   names
	written names
	saves   names // the savepoints that it may set
	returns names // the savepoints that a NamedRollback may mean
	inserts bool  // it may generate an identity value
	call    bool  // it is an RPC
	opaque  bool  // it may write other tables than those in written
}

// HasRollback reports whether the request may roll back. a may be nil.
func (a *Action) HasRollback() bool { return a != nil && a.Rollback != NoRollback }

// Opaque reports whether the request may write through stored code or dynamic SQL.
func (a *Action) Opaque() bool { return a.opaque }

// Source is a request for Describe.
type Source struct {
	Type tds.PacketType
	// Payload is the whole request, and Body its part after ALL_HEADERS. Both are nil if the request was not buffered.
	Payload, Body []byte
	Manager       *tds.TransMgr      // nil unless it is a valid transaction manager request
	RPC           *prepared.Request  // nil unless it is a valid RPC request
	Verdict       *statement.Verdict // nil unless the whole request was analyzed
	Inert         bool               // statements do not execute, as under NOEXEC

	Analyze   func(utf16 []byte) *statement.Verdict // analyzes a text as if it were the request
	OnlyReads func(*statement.Verdict) bool         // judges a text together with its stored code
	Prepared  func(*prepared.Call) []byte           // returns the text that a call runs by handle, or nil; may be nil
}

// ReadSource parses the payload of a request without stored code, so that any procedure may write. whole is false if the
// payload is only a beginning.
func ReadSource(typ tds.PacketType, payload []byte, whole bool, v tds.Version) *Source {
	judge := statement.Judge{Version: v}
	s := &Source{Type: typ, OnlyReads: ReadsWithoutCalls, Analyze: func(text []byte) *statement.Verdict {
		return new(judge.Batch(text, true, statement.Settings{}))
	}}
	headers, err := tds.DecodeAllHeaders(payload, v)
	if err != nil || !whole {
		return s
	}
	s.Payload, s.Body = payload, payload[headers.Size:]
	switch typ {
	case tds.PacketSQLBatch:
		s.Verdict = s.Analyze(s.Body)
	case tds.PacketRPC:
		if rpc, err := prepared.Inspect(payload, true, v); err == nil {
			s.RPC, s.Verdict = &rpc, new(judge.RPC(s.Body, true, statement.Settings{}))
		}
	case tds.PacketTransMgr:
		if m, err := tds.DecodeTransMgr(payload, v); err == nil {
			s.Manager = &m
		}
	}
	return s
}

// ReadsWithoutCalls reports whether a request only reads and takes locks, and calls no procedure.
func ReadsWithoutCalls(v *statement.Verdict) bool {
	footprint, _ := v.Footprint()
	return v.ReadsOrLocks() && !footprint.Has(readonly.Calls)
}

// Describe returns the request's Action. Whatever is unknown counts as a write.
func (s *Source) Describe() *Action {
	if s.Manager != nil {
		return describeManager(s.Manager)
	}
	a, v := &Action{Writes: true, opaque: true, inserts: true, call: s.Type == tds.PacketRPC}, s.Verdict
	if v == nil {
		a.named.all = true
		return a
	}
	a.Writes = !s.OnlyReads(v)
	a.Reads = true
	a.Locks = v.Obstacle() == readonly.LockHint
	a.NeedsEarlier = v.Effects&statement.NeedsEarlier != 0
	a.ReadsIdentity = v.Effects&(statement.NeedsIdentity|statement.NeedsScopeIdentity) != 0
	a.inserts = v.Effects&statement.Identity != 0
	a.saves.all = v.Effects&statement.Saves != 0
	a.Opens = v.BeginsWithoutCommit()
	a.Begins = a.Opens
	switch {
	case s.Body == nil, s.Type == tds.PacketRPC && s.RPC == nil:
		a.named.all = true
	case s.Type == tds.PacketRPC:
		s.describeCalls(a)
	default:
		a.exact = digest(s.Body)
		s.describeText(a, s.Body)
	}
	a.Reads = a.Reads && !a.Writes
	return a
}

func describeManager(m *tds.TransMgr) *Action {
	a := &Action{Manager: true, Begins: m.Type == tds.TMBegin || m.BeginNext}
	a.Opens = a.Begins
	bare := *m
	bare.Headers = tds.AllHeaders{}
	a.exact = digest(bare.Append(nil, tds.V74))
	switch m.Type {
	case tds.TMBegin:
	case tds.TMCommit:
		a.Commits, a.Commit = true, &bare
	case tds.TMRollback:
		a.Rollback, a.NamesRollback = RollsBack, m.Name != ""
		if a.NamesRollback {
			a.Rollback, a.returns = NamedRollback, savepointsNamed(m.Name)
		}
	default:
		a.Writes = true
		if m.Type == tds.TMSave {
			a.saves = savepointsNamed(m.Name)
		}
		a.opaque = true
	}
	return a
}

// describeText completes the Action of a request that executes one text.
func (s *Source) describeText(a *Action, text []byte) {
	access := statement.ReadAccess(text)
	a.shape = access.Shape
	a.opaque = access.Opaque
	a.Locks = a.Locks || access.TakesAppLock
	a.Reads = access.Queries || len(access.Written) > 0 // a #table counts
	a.named.add(access.Named...)
	a.named.all = a.named.all || access.Shape == 0
	a.written.add(access.Written...)
	a.Tables = append(a.Tables, access.Written...)
	if !a.Writes || s.Inert {
		return
	}
	control := statement.ReadControl(text)
	a.Begins = a.Begins || control.Begins
	a.Commits = control.Commits
	a.NamesRollback = control.AnyNamed
	if len(control.Savepoints) > 0 && !access.Queries { // a call may set others
		a.saves = savepointsNamed(control.Savepoints...)
	}
	switch {
	case !control.HasRollback:
	case !control.RollsBack:
		a.Rollback = MayRollBack
	case control.Named || control.Branches:
		a.Rollback, a.returns = NamedRollback, savepointsNamed(control.RollbackName)
	default:
		a.Rollback = RollsBack
	}
	a.Writes = !access.OnlyScratch && !s.OnlyReads(s.Analyze(control.Rest))
	a.FillsScratch = access.FillsOlder
	if s.Type != tds.PacketSQLBatch || !a.Commits {
		return
	}
	if lone, ok := statement.ReadTransactionBatch(text); ok {
		a.Commit = &lone.TransMgr
	} else if control.EndsWithCommit && !a.Begins && !s.Verdict.ChangesKnownState() {
		a.Commit = &tds.TransMgr{Type: tds.TMCommit}
	}
}

// describeCalls completes the Action of an RPC request. A driver may repeat a statement with another procedure or handle,
// and free an earlier handle in the same request, so only texts and values identify the request.
func (s *Source) describeCalls(a *Action) {
	var parts, texts [][]byte
	a.Reads, a.opaque = false, false
	for i := range s.RPC.Len() {
		call := s.RPC.At(i)
		if frees(call.Proc) && s.RPC.Len() > 1 {
			continue
		}
		text, tag := s.textOf(call), []byte{0}
		if prepares(call.Proc) {
			tag[0] = 1
			a.PreparesWrite = a.PreparesWrite || text == nil || !s.OnlyReads(s.Analyze(text))
		}
		a.Reads = a.Reads || !frees(call.Proc) && !a.PreparesWrite
		access := statement.Access{Opaque: true}
		if text != nil {
			access = statement.ReadAccess(text)
			texts = append(texts, text)
		} else {
			text = binary.LittleEndian.AppendUint32(append([]byte(nil), call.ProcName()...), uint32(call.Handle.Value))
			access.Shape = digest(text)
			name := strings.ToLower(tds.DecodeUTF16(call.ProcName()))
			access.Named = []string{strings.Trim(name[strings.LastIndexByte(name, '.')+1:], `[]"`)}
			access.Written = access.Named
			a.Locks = a.Locks || access.Named[0] == "sp_getapplock"
			a.named.all = a.named.all || call.Proc != 0 // the statement of a handle is unknown
		}
		parts = append(parts, tag, text, s.Payload[call.ValuesAt:call.End])
		a.shape, a.opaque = access.Shape, a.opaque || access.Opaque
		a.named.add(access.Named...)
		a.written.add(access.Written...)
		a.Tables = append(a.Tables, access.Written...)
	}
	a.exact = digest(parts...)
	switch {
	case ExecutesNothing(s.RPC):
		a.Writes = false
	case s.Verdict.Effects&statement.Resets != 0 && s.RPC.Len() == 1:
		a.Writes = false
		a.Reads = false
		a.Resets = true
	case len(texts) == 1 && len(parts) == 3:
		s.describeText(a, texts[0])
	}
}

func (s *Source) textOf(call *prepared.Call) []byte {
	switch {
	case call.HasText():
		return call.Stmt.UTF16
	case s.Prepared != nil:
		return s.Prepared(call)
	}
	return nil
}

func prepares(p tds.ProcID) bool { return p == tds.ProcPrepare || p == tds.ProcCursorPrepare }

func frees(p tds.ProcID) bool {
	return p == tds.ProcUnprepare || p == tds.ProcCursorUnprepare || p == tds.ProcCursorClose
}

// ExecutesNothing reports whether an RPC only prepares or frees statements, or fetches from or closes cursors.
func ExecutesNothing(rpc *prepared.Request) bool {
	for i := range rpc.Len() {
		if p := rpc.At(i).Proc; !prepares(p) && !frees(p) && p != tds.ProcCursorFetch && p != tds.ProcCursorOption {
			return false
		}
	}
	return true
}

// digest returns a hash that is never 0, and equal in all processes.
func digest(parts ...[]byte) uint64 {
	h := sha256.New()
	for _, part := range parts {
		h.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(part))))
		h.Write(part)
	}
	return max(binary.LittleEndian.Uint64(h.Sum(nil)), 1)
}
