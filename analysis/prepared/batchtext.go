package prepared

import (
	"bytes"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// DecideText decides how to handle a SQL batch, given its complete text in UTF-16LE.
// JDBC drivers free handles with a batch that does nothing else:
//
//	EXEC sp_unprepare 1;EXEC sp_unprepare 2;EXEC sp_cursorunprepare 3;
//
// Handles that the node issued are freed locally, and the rest of such a batch is relayed. If
// the batch has other statements, each call that frees such a handle is replaced by a no-op.
// A batch that creates handles pins the session, because their numbers cannot be translated.
func DecideText(text []byte, h *Handles, pinned *Cache, v tds.Version) Verdict {
	uses, makes := callsWithHandles(text)
	if !uses {
		return Verdict{}
	}
	drops, ok := parseUnprepareBatch(text)
	if !ok {
		var d Verdict
		if without := freeHandlesInMixedBatch(text, h); without != nil {
			d.Text = tds.DecodeUTF16(without)
			uses, makes = callsWithHandles(without)
		}
		d.Uses = uses
		if makes {
			d.Pin = PinText
		}
		return d
	}
	var d Verdict
	var answer []byte
	var rest []byte
	for _, x := range drops {
		switch {
		case h.drop(x.handle):
			answer = appendCallEnd(answer, tds.DoneMore, v)
		case x.proc == tds.ProcUnprepare && !mayBeServerHandle(x.handle, pinned):
			answer = appendUnknown(answer, x.handle, h.Server, tds.DoneMore, v)
		default:
			if pinned != nil {
				pinned.untranslated.remove(x.handle)
			}
			h.forgetColumns(x.handle)
			rest = append(append(rest, text[x.from:x.to]...), ';', 0)
		}
	}
	switch {
	case len(rest) > 0 && len(answer) > 0:
		d.Text = tds.DecodeUTF16(rest)
	case len(rest) == 0:
		d.Answer = markFinal(answer, v)
	}
	return d
}

// markFinal clears DONE_MORE in the DONEPROC that ends a response. The low byte of
// the status directly follows the token type.
func markFinal(answer []byte, v tds.Version) []byte {
	size := len(tds.Done{Kind: tds.TokenDoneProc}.Append(nil, v))
	answer[len(answer)-size+1] &^= byte(tds.DoneMore)
	return answer
}

// unprepareCall is one EXEC of sp_unprepare or sp_cursorunprepare, at text[from:to].
type unprepareCall struct {
	proc     tds.ProcID
	handle   int32
	from, to int
}

// parseUnprepareBatch parses a batch that consists only of EXEC sp_unprepare and EXEC
// sp_cursorunprepare statements, each with one number.
func parseUnprepareBatch(text []byte) (drops []unprepareCall, ok bool) {
	s := statement.NewScanner(text)
	for s.Next() {
		if s.Is(';') {
			continue
		}
		x, ok := parseUnprepare(&s)
		if !ok {
			return nil, false
		}
		drops = append(drops, x)
	}
	return drops, len(drops) > 0 && len(text)%2 == 0 && s.Clear()
}

// parseUnprepare parses one EXEC of sp_unprepare or sp_cursorunprepare. The scanner must be
// at its first word, and is left at the number.
func parseUnprepare(s *statement.Scanner) (x unprepareCall, ok bool) {
	if !isExec(s) {
		return x, false
	}
	x.from = s.At() - len(s.Word())
	for follows := true; s.Next(); { // the parts of a name must be joined by dots
		name := s.Name()
		if !s.Is('.') && (name == nil || !follows) {
			break
		}
		x.proc, follows = procOf(name), name == nil
	}
	if x.proc != tds.ProcUnprepare && x.proc != tds.ProcCursorUnprepare {
		return x, false
	}
	x.handle, ok = parsePositiveInt(s.Word())
	x.to = s.At()
	return x, ok
}

func isExec(s *statement.Scanner) bool { return s.IsWord("EXEC") || s.IsWord("EXECUTE") }

// parsePositiveInt reads a positive decimal number.
func parsePositiveInt(word []byte) (int32, bool) {
	if len(word) == 0 || len(word) > 2*10 {
		return 0, false
	}
	n := int64(0)
	for i := range len(word) / 2 {
		ch := lowerAt(word, i)
		if ch < '0' || ch > '9' {
			return 0, false
		}
		n = 10*n + int64(ch-'0')
	}
	return int32(n), n <= 1<<31-1
}

// callsWithHandles reports whether text executes a procedure that uses handles, and
// whether it executes one that creates them.
func callsWithHandles(text []byte) (uses, makes bool) {
	if !mentionsHandles(text) {
		return false, false
	}
	return findCallsWithHandles(text)
}

// findCallsWithHandles is the slow path of callsWithHandles: it parses the text. Its loop moves the
// two results to the heap. As a separate function, it spares most texts that allocation.
func findCallsWithHandles(text []byte) (uses, makes bool) {
	for c := range statement.ExecutedCalls(text) {
		switch procOf(c.Name) {
		case 0, tds.ProcExecuteSQL, tds.ProcCursor, tds.ProcCursorFetch, tds.ProcCursorOption, tds.ProcCursorClose:
		case tds.ProcExecute, tds.ProcUnprepare, tds.ProcCursorUnprepare:
			uses = true
		default:
			return true, true
		}
	}
	return uses, false
}

// mentionsHandles reports whether the name of a procedure that uses handles occurs
// anywhere in text. It is a prefilter that is much faster than parsing.
func mentionsHandles(text []byte) bool {
	for at := 0; ; at++ {
		n := bytes.IndexByte(text[at:], '_')
		if n < 0 {
			return false
		}
		at += n
		i := at / 2
		if at%2 != 0 || i < 2 || 2*i+1 >= len(text) || lowerAt(text, i-1) != 'p' || lowerAt(text, i-2) != 's' {
			continue
		}
		end := i + 1
		for end < len(text)/2 && isNameChar(lowerAt(text, end)) {
			end++
		}
		if p := procOf(text[2*(i-2) : 2*end]); p != 0 && p != tds.ProcExecuteSQL {
			return true
		}
	}
}

// freeHandlesInMixedBatch handles a batch that mixes EXEC sp_unprepare with other
// statements. It frees the handles that the node issued, and returns the text with those
// calls replaced by no-ops that have the same response. It returns nil if it freed none.
func freeHandlesInMixedBatch(text []byte, h *Handles) (without []byte) {
	var drops []unprepareCall
	s := statement.NewScanner(text)
	for more := s.Next(); more; {
		// EXEC is a reserved word, so it always starts a statement.
		after := s
		x, ok := parseUnprepare(&after)
		if !ok {
			more = s.Next()
			continue
		}
		s = after
		if more = s.Next(); !more || s.Is(';') || s.Word() != nil { // the statement ends here
			drops = append(drops, x)
		}
	}
	if !s.Clear() {
		return nil
	}
	for _, x := range drops {
		if !h.drop(x.handle) {
			continue
		}
		if without == nil {
			without = bytes.Clone(text)
		}
		blank := without[x.from:x.to]
		for i := range blank {
			blank[i] = " \x00"[i%2]
		}
		copy(blank, tds.AppendUTF16(nil, "EXEC sp_executesql N''"))
	}
	return without
}

// isNameChar reports whether ch can continue a system procedure's name. A non-ASCII
// character ends the name, because servers treat many of them, such as U+00A0, as
// spaces.
func isNameChar(ch byte) bool {
	return ch >= 'a' && ch <= 'z' || ch >= '0' && ch <= '9' || ch == '_'
}
