package usage

import (
	"math"
	"slices"

	"sluice.internal/sluice.git/observation/workload"
)

// writeList has the first distinct statements of a transaction that may have written.
type writeList [8]*workload.Shape

// NoteWrite records that the last statement may have written in the open transaction. first means that no earlier one has.
func (m *Meter) NoteWrite(first bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.statement
	if s.shape == nil {
		return
	}
	list := &s.collect(s.since).writes
	if first {
		*list = writeList{}
	}
	if i := slices.IndexFunc(list[:], func(have *workload.Shape) bool { return have == nil || have.ID == s.shape.ID }); i >= 0 {
		list[i] = s.shape
	}
}

// Writes returns the texts of the statements that NoteWrite has recorded.
func (m *Meter) Writes() (texts []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.statement.pending; p != nil {
		for _, shape := range p.writes {
			if shape != nil {
				texts = append(texts, shape.Text)
			}
		}
	}
	return texts
}

// Unanswered describes the statement that runs or waits. Its text is "" if statements are not recorded.
func (m *Meter) Unanswered() (text string, sent, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.statement
	if s.state != statementRuns {
		return "", false, false
	}
	if s.shape != nil {
		text = s.shape.Text
	}
	return text, m.SentAt() >= s.since, true
}

// CountLoss counts a lost write, and returns how many the client has had, up to 255.
func (m *Meter) CountLoss() uint8 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.statement.losses = min(m.statement.losses, math.MaxUint8-1) + 1
	return m.statement.losses
}
