package statement

import (
	"slices"
	"time"
)

// TakeTables removes the pins of the client's #tables, which have been saved, and returns them.
func (st *State) TakeTables() (pins []Pin) {
	for _, p := range st.pins {
		if p.Reason == TempTable {
			pins = append(pins, p)
		}
	}
	st.Silence(SetOf(TempTable))
	return slices.Clip(pins)
}

// ReturnTables adds the result of TakeTables again, once the tables are in use on a server.
func (st *State) ReturnTables(pins []Pin, now time.Time) {
	for _, p := range pins {
		p.Since = now
		st.pins = append(st.pins, p)
	}
}

// PinMarker adds the pin of a #table that the node has created. No probe ends it.
func (st *State) PinMarker(name string, now time.Time) { st.pin(TempTable, name, "", now).firm = true }

// ReadBackOf returns a query for those of the options o that a server can report. See RevertSQL.
func ReadBackOf(o Options) string { return readBackOf(o & readableOptions) }

// RevertSQL returns a batch that gives the options o their present values again, whatever has been set in between.
// answer is the result of ReadBackOf(o), and tracked has the values of the other options.
func RevertSQL(o Options, answer string, tracked Settings) (string, error) {
	actual, err := parseReadBackOf(o&readableOptions, answer, tracked)
	if err != nil {
		return "", err
	}
	to := Settings{}.Adopt(actual, o)
	sql, ok := Replay(to.Forget(o), to, Settings{})
	if !ok {
		return "", ErrReadBack
	}
	return sql, nil
}

// Unreadable returns the options of the set that no query can read back.
func (s Options) Unreadable() Options { return s &^ readableOptions }
