package usage

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

const (
	// maxWriteTexts bounds the whole texts of a writeList, in bytes. Statements beyond it leave their shapes, in as much again.
	maxWriteTexts = 64 << 10
	// maxReusedTexts is the largest buffer that the next transaction reuses.
	maxReusedTexts = 8 << 10
)

// writeList has the distinct statements of a transaction that may have written. They are parsed only if the writes are
// lost, so a request pays just for a copy.
type writeList struct {
	shapes  []uint64 // the IDs of the statements in texts
	texts   []byte   // UTF-16, each after its length
	partial bool     // a text is missing or incomplete
}

// emptied returns an empty list, which reuses w's memory.
func (w *writeList) emptied() writeList {
	if cap(w.texts) > maxReusedTexts {
		return writeList{}
	}
	return writeList{shapes: w.shapes[:0], texts: w.texts[:0]}
}

// ClearWrites forgets the writes of earlier transactions.
func (m *Meter) ClearWrites() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.statement.pending; p != nil {
		p.writes = p.writes.emptied()
	}
}

// NoteWrite records a text of the last request, or nil for one that is not available. isFirst means that the statement
// of BeginStatement describes that text.
func (m *Meter) NoteWrite(text []byte, isFirst bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.statement
	w, hasShape := &s.collect(s.since).writes, isFirst && s.shape != nil
	known := hasShape && slices.Contains(w.shapes, s.shape.ID)
	if isRepeat := known && len(text) <= statement.ShapeReads || bytes.HasSuffix(w.texts, text); isRepeat && text != nil {
		return
	}
	if text == nil || len(w.texts)+len(text) > maxWriteTexts {
		w.partial = true
		if !hasShape || known || len(w.texts) > 2*maxWriteTexts {
			return
		}
		text = tds.AppendUTF16(nil, s.shape.Text)
	}
	if hasShape && !known {
		w.shapes = append(w.shapes, s.shape.ID)
	}
	w.texts = append(binary.LittleEndian.AppendUint32(w.texts, uint32(len(text))), text...)
}

// Writes returns copies of the texts that NoteWrite has recorded. partial means that some are missing or incomplete.
func (m *Meter) Writes() (texts [][]byte, partial bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.statement.pending
	if p == nil {
		return nil, false
	}
	for rest := slices.Clone(p.writes.texts); len(rest) > 0; {
		end := 4 + binary.LittleEndian.Uint32(rest)
		texts, rest = append(texts, rest[4:end]), rest[end:]
	}
	return texts, p.writes.partial
}

// ExpectWrites records that NoteWrite is about to get the texts of the statement that runs.
func (m *Meter) ExpectWrites() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.statement.hasWrites = true
}

// HasWritesOfLast reports whether ExpectWrites was called for the last statement.
func (m *Meter) HasWritesOfLast() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.statement.hasWrites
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

// SinceSent returns how long ago the last request was sent to a server.
func (m *Meter) SinceSent() time.Duration { return m.now() - m.SentAt() }

// CountLoss counts a lost write, and returns how many the client has had, up to 255.
func (m *Meter) CountLoss() uint8 {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.statement.losses = min(m.statement.losses, math.MaxUint8-1) + 1
	return m.statement.losses
}
