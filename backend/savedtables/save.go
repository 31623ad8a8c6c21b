package savedtables

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
	"weak"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// The limits for one client.
const (
	MaxTables   = 64
	MaxBytes    = 8 << 20 // of rows as TDS encodes them, before compression
	MaxDuration = 2 * time.Second
)

// Options are the inputs of Save.
type Options struct {
	// Names are the tables that the client may have created, with their # and without brackets. They only
	// cross-check the server's list, so they may be incomplete or include dropped tables.
	Names []string
	// Listed means that Names has the exact name of every table to save, so that tempdb need not be scanned.
	Listed bool
	// Kept are the client's tables that are saved already. They are skipped, but count toward the limits. It may be nil.
	Kept *Copy
	// MaxBytes lowers the limit of the same name, if it is positive.
	MaxBytes int
	// Timeout replaces MaxDuration, if it is positive.
	Timeout time.Duration
	// Proved is the Proof of the client's previous copy. Tables that have not changed are not proved again.
	Proved Proof
	// Disabled are the features that have failed the self-check.
	Disabled Features
	// Reserve, if set, is called before the rows are exported, with an estimate of their size. If it returns false, the
	// save is Interrupted.
	Reserve func(bytes int64) bool
}

// Proof is what a save remembers for the next one. It keeps no rows in memory.
type Proof struct {
	tables []provedTable
	copy   weak.Pointer[Copy] // until it is collected, unchanged rows need not be compressed again
}

type provedTable struct {
	name   string
	digest [sha256.Size]byte // of the definition and the rows
	// The results of measureSQL, sourceSQL and maxFirstRound; see prefetch.go.
	measure, source string
	maxSize         int64
	features        Features
}

func (p Proof) covers(t *table) bool {
	return slices.ContainsFunc(p.tables, func(proved provedTable) bool { return proved.digest == t.digest })
}

// compress returns the chunk for rows with the given digest. It reuses the data of the previous copy where it can.
func (p Proof) compress(rows []byte, count int, digest [sha256.Size]byte) chunk {
	c := chunk{rows: count, size: len(rows), digest: digest}
	if previous := p.copy.Value(); previous != nil {
		for i := range previous.tables {
			chunks := previous.tables[i].chunks
			if at := slices.IndexFunc(chunks, func(old chunk) bool { return old.digest == digest }); at >= 0 {
				c.data = chunks[at].data
				return c
			}
		}
	}
	c.data = deflate(rows)
	return c
}

// table is an original while it is being saved.
type table struct {
	name string
	definition
	rows     int64        // as the server has counted them
	strings  int64        // the total length of the strings in those rows
	exported []tds.Column // the columns as the server has sent them
	size     int          // of the encoded rows
	chunks   []chunk
	digest   [sha256.Size]byte
}

// Save copies and proves the session's local temporary tables, except for Options.Kept. It never changes them. An error is a *Failure
// unless the connection is unusable.
func (c Conn) Save(ctx context.Context, o Options) (*Copy, error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(max(o.Timeout, 0), MaxDuration))
	defer cancel()
	return c.save(ctx, o)
}

// save is Save without its time limit.
func (c Conn) save(ctx context.Context, o Options) (*Copy, error) {
	r := c.begin(ctx, roundtrip.SaveTables)
	r.disabled = o.Disabled
	saved, err := r.save(o)
	if err = r.finish(err); err != nil {
		return nil, err
	}
	return saved, nil
}

func (r *run) save(o Options) (*Copy, error) {
	if err := r.prefetch(o); err != nil {
		return nil, err
	}
	listed, err := r.listUnsaved(o)
	switch {
	case err != nil:
		return nil, err
	case len(listed)+o.Kept.Len() > MaxTables:
		return nil, fail(TooManyTables, "", "")
	case len(listed) == 0:
		return &Copy{format: r.Format}, nil
	}
	tables, err := r.describe(listed)
	if err != nil {
		return nil, err
	}
	return r.copyTables(tables, o)
}

// copyTables exports and proves tables that have been described.
func (r *run) copyTables(tables []*table, o Options) (*Copy, error) {
	limit := MaxBytes - o.Kept.rowBytes()
	if o.MaxBytes > 0 {
		limit = min(limit, o.MaxBytes)
	}
	if err := r.measure(tables, int64(limit)); err != nil {
		return nil, err
	}
	if o.Reserve != nil && !o.Reserve(min(estimateExport(tables), int64(limit))) {
		return nil, fail(Interrupted, "", "")
	}
	if err := r.export(tables, limit, o.Proved); err != nil {
		return nil, err
	}
	changed := slices.DeleteFunc(slices.Clone(tables), o.Proved.covers)
	if err := r.prove(changed); err != nil {
		return nil, err
	}
	saved := &Copy{format: r.Format, tables: make([]savedTable, len(tables))}
	for i, t := range tables {
		saved.tables[i] = t.savedAs(t.name, r.Format)
	}
	return saved, nil
}

// firstRound is how many rows of each table are measured at first.
const firstRound = 4096

// measure counts the rows, and fails if they are certain to exceed the limit. It reads eight times as many rows in
// each round, so it stops early in a huge table, and transfers none of it.
func (r *run) measure(tables []*table, limit int64) error {
	const growth = 8
	for top := int64(firstRound); len(tables) > 0; top *= growth {
		var sql strings.Builder
		for _, t := range tables {
			sql.WriteString(t.measureSQL(t.name, top))
		}
		sets, err := r.query(sql.String(), len(tables), keepCatalog)
		if err != nil {
			return err
		}
		var longer []*table
		var sizeOfLonger int64
		for i, t := range tables {
			size, ok := t.readMeasure(&sets[i])
			switch {
			case !ok:
				return fail(Unreadable, t.name, "the size of the table is unreadable")
			case size+sizeOfLonger > limit:
				return fail(TooLarge, t.name, "")
			case t.rows < top:
				limit -= size
			default:
				longer = append(longer, t)
				sizeOfLonger += size
			}
		}
		tables = longer
	}
	return nil
}

// readMeasure returns a lower bound for the size of the rows: every row and every value takes at least a byte.
func (t *table) readMeasure(set *tds.ResultSet) (size int64, ok bool) {
	ok = oneRow(set, func(f *fields) {
		t.rows, t.strings = f.number(), 0
		for len(f.values) > 0 {
			t.strings += f.optionalNumber()
		}
	})
	return t.rows*int64(1+len(t.columns)) + t.strings, ok
}

// estimateExport returns the likely size of the rows of measured tables.
func estimateExport(tables []*table) (size int64) {
	const usualValue = 9 // a datetime with its length
	for _, t := range tables {
		size += t.rows*int64(usualValue*len(t.columns)) + t.strings
	}
	return size
}

// export reads and compresses the rows.
func (r *run) export(tables []*table, limit int, proved Proof) error {
	var sql strings.Builder
	for _, t := range tables {
		sql.WriteString(t.exportSQL(t.name))
	}
	sets, err := r.query(sql.String(), len(tables), limit+keepBeyondRows(tables))
	if err != nil {
		return err
	}
	for i, t := range tables {
		set := &sets[i]
		sameNames := slices.EqualFunc(set.Columns, t.columns, func(a tds.Column, b column) bool { return a.Name == b.name })
		if !sameNames || int64(set.Len()) != t.rows {
			return fail(Unreadable, t.name, "the exported columns or rows differ from the server's description")
		}
		t.exported = set.Columns
		t.digest, err = r.encode(t, set, func(rows []byte, count int, digest [sha256.Size]byte) error {
			t.size += len(rows)
			if t.size > limit {
				return fail(TooLarge, t.name, "")
			}
			t.chunks = append(t.chunks, proved.compress(rows, count, digest))
			return nil
		})
		if err != nil {
			return err
		}
		limit -= t.size
	}
	return nil
}

// keepBeyondRows returns how much longer than their rows the export of tables may be.
func keepBeyondRows(tables []*table) int {
	const maxColumnMetadata = 1 << 10
	keep := keepShort
	for _, t := range tables {
		keep += maxColumnMetadata * len(t.columns)
	}
	return keep
}

// encode converts exported rows for a bulk load, and passes them to add in chunks. It returns a digest of the
// definition and the rows in their order.
func (r *run) encode(t *table, set *tds.ResultSet, add func(rows []byte, count int, digest [sha256.Size]byte) error) (digest [sha256.Size]byte, err error) {
	hash := sha256.New()
	fmt.Fprintf(hash, "%#v", t.definition)
	var rows []byte
	count, left := 0, set.Len()
	for row := range set.Rows() {
		rows = tds.AppendBulkRow(rows, row)
		count++
		left--
		if len(rows) < chunkSize && left > 0 {
			continue
		}
		if err := r.stopped(); err != nil {
			return digest, err
		}
		ofChunk := sha256.Sum256(rows)
		if err := add(rows, count, ofChunk); err != nil {
			return digest, err
		}
		hash.Write(ofChunk[:])
		rows, count = rows[:0], 0
	}
	hash.Sum(digest[:0])
	return digest, nil
}

// savedAs returns what is needed to restore the table under a name.
func (t *table) savedAs(name string, f Format) savedTable {
	s := savedTable{create: t.createSQL(name), index: t.indexSQL(name), chunks: t.chunks, inserts: PlainInserts}
	s.provedTable = provedTable{name, t.digest, t.measureSQL(name, firstRound), t.sourceSQL(name), t.maxFirstRound(), t.features()}
	if t.identity.seed != "" {
		s.inserts, s.counter = IdentityInserts, t.counterTemplate(sqlquote.Name(name))
	}
	if len(t.chunks) > 0 {
		s.load = t.loadSQL(name, t.exported)
		s.columns = string(tds.AppendBulkColumns(nil, name, t.exported, f.Version, f.Encryption))
	}
	return s
}
