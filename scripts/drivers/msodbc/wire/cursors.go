package main

import (
	"errors"

	"sluice.internal/sluice.git/tds"
)

// Options of the cursor procedures and of a fetch, as the driver sets them.
const (
	scrollKeyset     = 0x1
	scrollDynamic    = 0x2
	scrollStatic     = 0x8
	withParameters   = 0x1000
	readOnly         = 0x2001 // includes the flag that lets non-queries run without a cursor
	optimistic       = 0x2004
	fetchNext        = 0x2
	fetchLast        = 0x8
	refreshPositions = 0x28 // the sp_cursor operation that SQLGetData sends
	noMetadata       = 0x2  // RPC option; the columns are known from the open call
)

func cursorCases() []testCase {
	cursor := func(name string, autocommit bool, scroll, concurrency int32, open cursorOpener) testCase {
		return testCase{name, "cursors", func() (string, error) {
			return withSession(autocommit, func(s *session) (string, error) { return cursors(s, scroll, concurrency, open) })
		}}
	}
	return []testCase{
		cursor("cursor/keyset", true, scrollKeyset, readOnly, openDirect),
		cursor("cursor/keyset-in-transaction", false, scrollKeyset, optimistic, openDirect),
		cursor("cursor/dynamic", true, scrollDynamic, optimistic, openDirect),
		cursor("cursor/static", true, scrollStatic, readOnly, openDirect),
		cursor("cursor/prepared", true, scrollKeyset, optimistic, openPrepared),
	}
}

// cursorOpener opens a cursor. It returns the handle and, if the cursor is prepared, a function that
// reopens it.
type cursorOpener func(s *session, scroll, concurrency int32) (cursor int32, again func() (int32, error), err error)

const cursorText = "SELECT a FROM #c WHERE a > @P1 ORDER BY a"

func openDirect(s *session, scroll, concurrency int32) (cursor int32, again func() (int32, error), err error) {
	said, err := s.call(tds.ProcCursorOpen, 0, nullOutput(), text(cursorText), out(scroll|withParameters), out(concurrency), out(0), text("@P1 int"), in(1))
	if err != nil || len(s.outputs) != 4 {
		return 0, nil, errors.Join(errors.New("no cursor: "+said), err)
	}
	return s.outputs[0], nil, nil
}

func openPrepared(s *session, scroll, concurrency int32) (cursor int32, again func() (int32, error), err error) {
	said, err := s.call(tds.ProcCursorPrepExec, 0, nullOutput(), out(0), text("@P1 int"), text(cursorText), out(scroll|withParameters), out(concurrency), out(0), in(1))
	if err != nil || len(s.outputs) != 5 {
		return 0, nil, errors.Join(errors.New("no cursor: "+said), err)
	}
	prepared := s.outputs[0]
	return s.outputs[1], func() (int32, error) {
		said, err := s.call(tds.ProcCursorExecute, 0, in(prepared), out(0), out(scroll), out(concurrency), out(1), in(1))
		if err != nil || len(s.outputs) != 4 {
			return 0, errors.Join(errors.New("no cursor: "+said), err)
		}
		cursor := s.outputs[0]
		_, err = s.call(tds.ProcCursorUnprepare, 0, in(prepared))
		return cursor, err
	}, nil
}

func cursors(s *session, scroll, concurrency int32, open cursorOpener) (string, error) {
	var cursor int32
	var again func() (int32, error)
	fetch := func(how, n int32) func() (string, error) {
		return func() (string, error) {
			return s.call(tds.ProcCursorFetch, noMetadata, in(cursor), in(how), in(0), in(n))
		}
	}
	read := func() (string, error) {
		return s.call(tds.ProcCursor, noMetadata, in(cursor), in(refreshPositions), in(1))
	}
	closing := func() (string, error) { return s.call(tds.ProcCursorClose, 0, in(cursor)) }
	return steps(
		func() (string, error) {
			return s.batch("CREATE TABLE #c (a int NOT NULL PRIMARY KEY) INSERT INTO #c VALUES (1), (2), (3), (4), (5)")
		},
		func() (_ string, err error) { cursor, again, err = open(s, scroll, concurrency); return "open", err },
		fetch(fetchNext, 1), read, fetch(fetchNext, 5), fetch(fetchLast, 1), read, closing,
		func() (_ string, err error) {
			if again == nil {
				return "", nil
			}
			if cursor, err = again(); err != nil {
				return "", err
			}
			return steps(fetch(fetchNext, 5), closing)
		},
		func() (string, error) { return s.batch("DROP TABLE #c") })
}
