package pause

import (
	"context"
	"encoding/json"
	"fmt"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/register"
)

// record is a node's copy of the fleet's pauses and moves. It is never changed in place.
type record struct {
	pauses state
	moves  moves
}

// isTenant reports whether p selects a database, user or server name. Moves are recorded only for those.
func isTenant(p session.Pause) bool {
	return p.Kind == session.PauseDatabase || p.Kind == session.PauseUser || p.Kind == session.PauseServerName
}

// merge combines two records. A tenant's RESUME has two effects: it ends the pause, and records the
// move. If the records contain only one of these, merge reconstructs the other. So a node never
// resumes a tenant without knowing the tenant's bucket. r must be empty, or the result of a merge.
func (r record) merge(other record) record {
	if (other.moves.count == 0 || other.moves.digest == r.moves.digest) && (len(other.pauses) == 0 || other.pauses.equal(r.pauses)) {
		return r // the usual case in a poll
	}
	r.moves = r.moves.merge(other.moves)
	var implied []move
	for _, e := range other.pauses {
		if e.Resumed && e.Bucket != "" {
			implied = append(implied, e.move())
		}
	}
	r.pauses, r.moves = r.pauses.merge(other.pauses), r.moves.with(implied...)
	var ended state
	for _, e := range r.pauses {
		if e.Resumed {
			continue
		}
		if m, _ := r.moves.find(e.Pause); m.Version > e.Serial {
			ended = append(ended, entry{Pause: m.Pause, Serial: m.Version, By: m.By, At: m.At, Resumed: true, Home: m.Home})
		}
	}
	if len(ended) > 0 {
		r.pauses = r.pauses.merge(ended)
	}
	return r
}

// nextSerial returns the serial number for a new command about p. It is at least the current time, and
// at least 2 above the highest known number. The gap is for a RESUME that this node may have missed:
// pause n is ended by RESUME n+1, and the new command must sort after both.
func (r record) nextSerial(p session.Pause, nowMilli int64) int64 {
	last, _ := r.moves.find(p)
	serial := max(nowMilli, last.Version+2)
	if n := len(r.pauses); n > 0 {
		serial = max(serial, r.pauses[n-1].Serial+2)
	}
	return serial
}

func (r record) equal(other record) bool {
	return r.moves.digest == other.moves.digest && r.pauses.equal(other.pauses)
}

const recordFormat = 1

// encodedRecord is a record in a node's file, in a call between nodes, and in an upgrade.
type encodedRecord struct {
	Format int    `json:"format"`
	Pauses state  `json:"pauses"`
	Moves  []byte `json:"moves,omitempty"`
}

func (r record) encoded() encodedRecord {
	return encodedRecord{recordFormat, r.pauses, r.moves.encode()}
}

func (r record) encode() []byte {
	b, _ := json.Marshal(r.encoded()) // this type always marshals
	return b
}

func (e encodedRecord) decode() (record, error) {
	if e.Format != recordFormat {
		return record{}, fmt.Errorf("the record of moves has format %d, but this version reads only format %d", e.Format, recordFormat)
	}
	m, err := decodeMoves(e.Moves)
	return record{state(nil).merge(e.Pauses), m}, err
}

func decodeRecord(b []byte) (record, error) {
	if len(b) == 0 {
		return record{}, nil
	}
	var e encodedRecord
	if err := json.Unmarshal(b, &e); err != nil {
		return record{}, fmt.Errorf("the record of moves is damaged: %w", err)
	}
	return e.decode()
}

func loadRecord(ctx context.Context, s register.Value) (record, error) {
	b, err := s.Load(ctx)
	if err != nil {
		return record{}, err
	}
	return decodeRecord(b)
}
