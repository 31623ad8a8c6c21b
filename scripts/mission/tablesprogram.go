package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/tds"
)

const (
	namesTableEvery = 20 // one call in this many names a #table
	editsTableEvery = 5  // one in this many of those updates it
	indexEvery      = 10 // one table in this many has an index

	// Nine programs in ten have small tables. Of the others, every second has a single table of timedRows rows.
	largeEvery, timedEvery     = 10, 20
	minRows, maxSmallRows      = 10, 200
	timedRows, maxLargeRows    = 1000, 5000
	maxTables, firstStockCount = 3, 8
	leftoverTables             = 10

	// tableStream is the first of the random sequences for the programs' tables, beyond those of their calls.
	tableStream = 1 << 32
)

// The programs' statements about their tables.
const (
	tablePrefix  = "#list_"
	readStock    = "SELECT id, name, price, due FROM dbo.stock ORDER BY id"
	fillTable    = "SELECT id, name, id + %d AS amount, price, due INTO %s FROM dbo.stock WHERE id < %d"
	countAmounts = "SELECT COUNT(*), SUM(CASE WHEN amount = id + %d + CASE WHEN id = 0 THEN %d ELSE 0 END THEN 1 ELSE 0 END) FROM %s"
)

func expectedAmount(id, offset, edits int64) int64 {
	if id == 0 {
		return offset + edits
	}
	return id + offset
}

// A keptTable is a #table that a program fills at its start, and never drops. The amounts differ between programs.
type keptTable struct {
	name        string
	rows, edits int
	indexed     bool
}

// keptTables are the tables of one program.
type keptTables struct {
	all    []keptTable
	random *rand.Rand
}

// tableCounts are the results that only a variant with #tables has.
type tableCounts struct {
	started int // programs that have created their tables
	// The calls that have named a table, and the tables that the server has restored, from the start to the end of the load.
	named, restored int
	// The sorted durations of the reads that need no restore, and of those that need one of timedRows rows.
	plain, timed []time.Duration
}

// A tableLoad adds the programs' #tables to a working day. Its methods accept a nil receiver, and then add nothing.
// It is safe for concurrent use, except for calls of the same program.
type tableLoad struct {
	tablePlan
	options
	programs []keptTables
	started  atomic.Int64
	named    atomic.Int64
	restored func() int64 // the server's count at the time of the first call

	stockOnce sync.Once
	stock     []string // the result of readStock, which the first program that needs it sends
	stockErr  error

	mu     sync.Mutex
	counts tableCounts
}

func newTableLoad(v legacyVariant, programs int) *tableLoad {
	if v.tables == nil {
		return nil
	}
	l := &tableLoad{tablePlan: *v.tables, options: v.options, programs: make([]keptTables, programs)}
	for id := range l.programs {
		random := rand.New(rand.NewPCG(v.seed, tableStream+uint64(id)))
		count, least, most := 1+random.IntN(maxTables), minRows, maxSmallRows
		switch {
		case isTimed(id):
			count, least, most = 1, timedRows, timedRows
		case id/2%largeEvery == 0:
			least, most = maxSmallRows, maxLargeRows
		}
		tables := make([]keptTable, cmp.Or(l.each, count)*v.tableFactor)
		for i := range tables {
			rows := (least + random.IntN(most-least+1)) * v.rowFactor
			tables[i] = keptTable{name: fmt.Sprint(tablePrefix, i), rows: rows, indexed: random.IntN(indexEvery) == 0}
		}
		l.programs[id] = keptTables{tables, random}
	}
	return l
}

// isTimed counts pairs of programs, so that both drivers have tables of each size.
func isTimed(id int) bool { return id/2%timedEvery == 0 }

// install creates the table from which the programs fill theirs.
func (l *tableLoad) install(ctx context.Context, catalog *tableCatalog) error {
	if l == nil {
		return nil
	}
	l.restored = sync.OnceValue(catalog.restored.Load)
	batches := []string{"CREATE TABLE dbo.stock (id int NOT NULL PRIMARY KEY, name nvarchar(20) NOT NULL, price numeric(19,4), due datetime)"}
	for id := range firstStockCount {
		batches = append(batches, fmt.Sprintf("INSERT dbo.stock VALUES (%d, N'item %[1]d', %[1]d.95, '20270105')", id))
	}
	for n := firstStockCount; n < l.stockRows(); n *= 2 {
		batches = append(batches, fmt.Sprintf("INSERT dbo.stock SELECT id + %d, CONCAT(N'item ', (id + %[1]d) %% 100003 * 7919 %% 100003), "+
			"(id + %[1]d) %% 99991 * 4729 %% 99991 / 100.0, DATEADD(minute, id + %[1]d, due) FROM dbo.stock", n))
	}
	return runBatches(ctx, catalog.engine, database, batches)
}

// start starts a program, which creates its tables and commits.
func (l *tableLoad) start(p *program) error {
	if err := startProgram(p); err != nil || l == nil || l.absent {
		return err
	}
	for _, t := range l.programs[p.id].all {
		text := fmt.Sprintf(fillTable, p.id, t.name, t.rows)
		if t.indexed {
			text += "\nCREATE UNIQUE INDEX by_id ON " + t.name + " (id)"
		}
		if err := p.runBatches(text); err != nil {
			return err
		}
	}
	if err := p.sendAll(p.requests.commit); err != nil {
		return err
	}
	if p.id < l.tenants {
		l.started.Add(1)
	}
	return nil
}

// namesTable decides whether the program's next call names a table.
func (l *tableLoad) namesTable(p *program) bool {
	return l != nil && l.programs[p.id].random.IntN(namesTableEvery) == 0
}

// useTable reads one of the program's tables, or updates it and commits.
func (l *tableLoad) useTable(p *program, c call) error {
	own := l.programs[p.id]
	l.named.Add(1)
	t, edits := &own.all[own.random.IntN(len(own.all))], own.random.IntN(editsTableEvery) == 0
	read := func() error { return t.verify(p) }
	if l.absent {
		read = func() error { return p.browse(0) }
	}
	if edits && !l.absent {
		t.edits++
		return p.sendAll(batchMessage("UPDATE "+t.name+" SET amount = amount + 1 WHERE id = 0"), p.requests.commit)
	}
	if !isTimed(p.id) {
		return read()
	}
	return l.record(&l.counts.timed, c, read)
}

// verify has the server count the rows, and those that still have their amounts.
func (t *keptTable) verify(p *program) error {
	return p.eachRow(fmt.Sprintf(countAmounts, p.id, t.edits, t.name), 1, func(_ int, row []tds.Value) bool {
		return isNumber(row[0], int64(t.rows)) && isNumber(row[1], int64(t.rows))
	})
}

func isNumber(v tds.Value, n int64) bool {
	text, err := v.Text()
	return err == nil && text == strconv.FormatInt(n, 10)
}

// eachRow sends a query, which must return n rows that isRight accepts.
func (p *program) eachRow(query string, n int, isRight func(i int, row []tds.Value) bool) error {
	r, err := p.send(batchMessage(query))
	if err != nil {
		return err
	}
	response, err := tds.DecodeResponse(r.Message.Payload, p.client.Version, false)
	if err != nil || len(response.Sets) != 1 || response.Sets[0].Len() != n {
		return errors.Join(fmt.Errorf("%w: %d rows instead of %d for %s", errWrongAnswer, r.Rows, n, query), err)
	}
	i := 0
	for row := range response.Sets[0].Rows() {
		if !isRight(i, row) {
			return fmt.Errorf("%w: row %d of %s", errWrongAnswer, i, query)
		}
		i++
	}
	return nil
}

// verifyAll reads every table of a program after the load, and checks each value.
func (l *tableLoad) verifyAll(p *program) error {
	l.restored() // the restores that follow are not part of the load
	if err := lastRead(p); err != nil {
		return err
	}
	l.stockOnce.Do(func() {
		l.stockErr = p.eachRow(readStock, l.stockRows(), func(_ int, row []tds.Value) bool {
			l.stock = append(l.stock, string(tds.AppendBulkRow(nil, row)))
			return true
		})
	})
	err := l.stockErr
	for _, t := range l.programs[p.id].all {
		if err != nil {
			break
		}
		err = p.eachRow("SELECT * FROM "+t.name, t.rows, func(id int, row []tds.Value) bool {
			fromStock := tds.AppendBulkRow(nil, slices.Concat(row[:amountColumn], row[amountColumn+1:]))
			return string(fromStock) == l.stock[id] && isNumber(row[amountColumn], expectedAmount(int64(id), int64(p.id), int64(t.edits)))
		})
	}
	return err
}

// stockRows returns the size of dbo.stock, which install doubles until it is large enough.
func (l *tableLoad) stockRows() int {
	n := firstStockCount
	for n < maxLargeRows*l.rowFactor {
		n *= 2
	}
	return n
}

// performDaily makes an ordinary call, and times it if it is a read without a cursor.
func (l *tableLoad) performDaily(ctx context.Context, p *program, c call) error {
	perform := func() error { return p.performDaily(ctx, c) }
	if l == nil || p.dailyCall(c).permille() >= lookUpPermille {
		return perform()
	}
	return l.record(&l.counts.plain, c, perform)
}

// record makes a call, and adds its duration to a list if it succeeds in the measured period.
func (l *tableLoad) record(list *[]time.Duration, c call, perform func() error) error {
	begun := time.Now()
	err := perform()
	if took := time.Since(begun); err == nil && l.measured().contains(c.due) {
		l.mu.Lock()
		defer l.mu.Unlock()
		*list = append(*list, took)
	}
	return err
}

func (l *tableLoad) result() tableCounts {
	if l == nil {
		return tableCounts{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := tableCounts{started: int(l.started.Load()), named: int(l.named.Load())}
	counts.plain, counts.timed = slices.Sorted(slices.Values(l.counts.plain)), slices.Sorted(slices.Values(l.counts.timed))
	if l.restored != nil {
		counts.restored = int(l.restored())
	}
	return counts
}
