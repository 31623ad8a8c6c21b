package mars

import "slices"

// SQL Server interleaves only statements that return rows, such as SELECT and FETCH;
// any other statement runs to completion first. So a request never starts before an
// earlier one that may write has ended. The service enforces this for the main lane,
// through Admit. The methods here enforce it for queued requests and branches. They
// require mu.

// branchWriting reports whether a branch that may change rows is running.
func (m *Conn) branchWriting() bool {
	return slices.ContainsFunc(m.branches, func(l *Lane) bool { return l.writes && l.stream != nil })
}

// followsWrite reports whether a waiting stream must let an earlier request finish first.
func (m *Conn) followsWrite(s *stream) bool {
	earlier := m.waiting[:max(slices.Index(m.waiting, s), 0)]
	return m.branchWriting() || slices.ContainsFunc(earlier, func(w *stream) bool { return !w.readOnly })
}

// blocksQueue reports whether queued requests must wait until this lane's response has ended.
func (l *Lane) blocksQueue() bool { return !l.branch || l.writes }
