package txpool

import (
	"context"
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
)

var (
	errNoTableMemory = errors.New("pool.saved_table_memory is used up")
	errAwaitsMemory  = errors.New("session: other saves are using pool.saved_table_memory")
)

const (
	// responseCopies is how often a save has each response in memory: it grows by doubling, and its rows are then converted.
	responseCopies = 2
	// catalogBytes estimates the responses of a save, apart from its rows.
	catalogBytes = 16 << 10
)

// saveMemory is the working memory of one save. It is reserved before the rows are exported, so that a save that has to
// wait for others has transferred nothing.
type saveMemory struct {
	tablestore.Reservation
	stop     context.CancelCauseFunc // ends the save, with errNoTableMemory or errAwaitsMemory
	received int64
	wanted   int64 // the most that the save has asked for
}

// expect reserves memory for an export of about the given size.
func (m *saveMemory) expect(rows int64) bool { return m.need(max(m.received, rows+catalogBytes)) }

// receive accounts for a part of a response.
func (m *saveMemory) receive(bytes int) {
	m.received += int64(bytes)
	m.need(m.received)
}

func (m *saveMemory) need(responses int64) bool {
	m.wanted = max(m.wanted, responseCopies*responses)
	switch m.Work(m.wanted) {
	case tablestore.Admitted:
		return true
	case tablestore.Later:
		m.stop(errAwaitsMemory)
	case tablestore.NoRoom:
		m.stop(errNoTableMemory)
	}
	return false
}
