package savedtables

import (
	"context"
	"errors"
	"strings"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Restore creates the tables in a session that has none of them. After an error, some may exist. The error is a
// *Failure unless the connection is unusable.
func (c Conn) Restore(ctx context.Context, saved *Copy) error {
	if saved.format != c.Format {
		return fail(Unsupported, "", "the connection has another TDS version than the copy")
	}
	return c.begin(ctx, roundtrip.RestoreTables).restore(saved.tables)
}

// restore takes one round trip, two more for each chunk, and one more if there are nonclustered indexes.
func (r *run) restore(tables []savedTable) error {
	var create, index strings.Builder
	for i := range tables {
		create.WriteString(tables[i].create + tables[i].advance)
		index.WriteString(tables[i].index)
		r.inserts = max(r.inserts, tables[i].inserts)
	}
	if err := r.exec(Settings + create.String()); err != nil {
		return err
	}
	for i := range tables {
		err := r.load(&tables[i])
		if f, ok := errors.AsType[*Failure](err); ok {
			f.Table = tables[i].name
		}
		if err != nil {
			return err
		}
	}
	if index.Len() == 0 {
		return nil
	}
	return r.exec(index.String())
}

func (r *run) load(t *savedTable) (err error) {
	var message []byte
	for _, c := range t.chunks {
		if message, err = c.appendRows(append(message[:0], t.columns...)); err != nil {
			return fail(Unreadable, "", "the copy is damaged")
		}
		message = tds.Done{}.Append(message, r.Format.Version)
		if err := r.exec(t.load); err != nil {
			return err
		}
		response, err := r.send(tds.PacketBulkLoad, message, keepShort)
		if err != nil {
			return err
		}
		if response.Count != uint64(c.rows) {
			return fail(Mismatch, "", "the server has loaded another number of rows")
		}
	}
	return nil
}
