package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Statements of the legacy workload.
const (
	accountColumns = "(id int NOT NULL PRIMARY KEY, name nvarchar(20) NOT NULL, balance int NOT NULL)"
	selectFrom     = "SELECT id, name, balance FROM "
	selectAccount  = selectFrom + "dbo.accounts WHERE id = %s"
	selectPage     = selectFrom + "dbo.accounts WHERE id BETWEEN %d AND %d ORDER BY id"
	lockAccount    = selectFrom + "dbo.accounts WITH (UPDLOCK) WHERE id = %d"
	updateAccount  = "UPDATE dbo.accounts SET balance = %d WHERE id = %d"
	postProcedure  = "dbo.post_%02d"
)

const (
	pageRows       = 10
	postProcedures = 20
	// editPause is how long a slow edit stays idle while it holds its lock and has written nothing.
	editPause = 500 * time.Millisecond
)

// A program is a client of the legacy workload. It never resets, retries or reconnects, and does
// not commit after a read.
type program struct {
	*tenant
	requests *legacyDriver
	expected expectedBalances
	random   *rand.Rand
	table    tableCopy // the table that the calls use
	handle   int       // of the prepared statement; 0 before its first use

	slowEditPause time.Duration

	conn       *peekConn // the connection of client
	openBrowse bool      // the rest of a result is unread
}

func (p *program) pageText(first int) string {
	return p.table.sql(fmt.Sprintf(selectPage, first, first+pageRows-1))
}

// connect opens the program's connection, and logs in before the deadline.
func (p *program) connect(deadline time.Time) error {
	conn, err := net.Dial("tcp", p.address)
	if err != nil {
		return err
	}
	p.conn = &peekConn{Conn: conn}
	p.client = tdstest.NewClient(p.conn)
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	return p.logIn()
}

// logIn logs in on the program's connection, and turns autocommit off.
func (p *program) logIn() error {
	login := p.requests.login
	login.HostName = tenantName(p.id)
	login.ServerName = p.serverName
	login.UserName = p.user
	login.Password = password
	login.Database = p.database
	if err := p.client.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
		return err
	}
	return p.sendAll(p.requests.start...)
}

// randomAccount returns the first account of a page.
func (p *program) randomAccount() int {
	return p.table.first + p.random.IntN(cmp.Or(p.table.used, len(p.expected))-pageRows+1)
}

// A call browses if call.permille is below browsePermille, and only reads if it is below readPermille. Below
// lookUpPermille, it uses no cursor.
const browsePermille, lookUpPermille, readPermille = 400, 600, 700

func (c call) permille() int { return 1000 * c.choice / procedures }

// perform makes the call that c.choice selects.
func (p *program) perform(ctx context.Context, c call) error {
	id := p.randomAccount()
	switch permille := c.permille(); {
	case permille < browsePermille:
		return p.browse(id)
	case permille < lookUpPermille:
		return p.lookUp(id)
	case permille < readPermille:
		return p.scroll(id)
	case permille < 835:
		return p.edit(ctx, id, 0)
	case permille < 840:
		return p.edit(ctx, id, p.slowEditPause)
	case permille < 850:
		return p.abandonEdit(id)
	default:
		return p.post(id, c.procedure%postProcedures)
	}
}

func (p *program) browse(first int) error {
	_, err := p.read(batchMessage(p.pageText(first)), first, pageRows)
	return err
}

// lookUp reads a record with a statement that stays prepared for the life of the program.
func (p *program) lookUp(id int) error {
	if p.handle == 0 {
		if err := p.prepare(id); err != nil || p.requests.prepareExecutes {
			return err
		}
	}
	_, err := p.read(rpcMessage(p.requests.execute, intParam(p.handle), intParam(id)), id, 1)
	return err
}

func (p *program) prepare(id int) error {
	rows := 0
	if p.requests.prepareExecutes {
		rows = 1
	}
	r, err := p.read(p.requests.prepare(p.table.sql(selectAccount), id), id, rows)
	if err != nil {
		return err
	}
	p.handle, err = returnedHandle(r.Response, p.client.Version)
	return err
}

// scroll reads a page through a server cursor.
func (p *program) scroll(first int) error {
	// A static cursor shows the rows as they were when it was opened.
	check := p.expected.beginRead(first, pageRows)
	r, err := p.send(p.requests.openCursor(p.pageText(first)))
	if err != nil {
		return err
	}
	cursor, err := returnedHandle(r, p.client.Version)
	if err != nil {
		return err
	}
	if p.requests.nameCursor != nil {
		if err := p.sendAll(p.requests.nameCursor(cursor)); err != nil {
			return err
		}
	}
	if _, err := p.query(p.requests.fetchPage(cursor), check); err != nil {
		return err
	}
	return p.sendAll(rpcMessage(p.requests.closeCursor, intParam(cursor)))
}

// edit adds 1 to a balance. The program computes the sum, so only the lock prevents a lost update.
func (p *program) edit(ctx context.Context, id int, pause time.Duration) error {
	update, err := p.lock(id)
	if err != nil {
		return err
	}
	if !rig.Sleep(ctx, pause) {
		return ctx.Err()
	}
	return p.save(id, update)
}

// save sends the update that lock has returned, and commits.
func (p *program) save(id int, update message) error {
	return p.expected.increment(id, func() error { return p.sendAll(update, p.requests.commit) })
}

func (p *program) abandonEdit(id int) error {
	update, err := p.lock(id)
	if err != nil {
		return err
	}
	return p.sendAll(update, p.requests.rollback)
}

// lock reads a record under UPDLOCK, and returns the request that increments its balance.
func (p *program) lock(id int) (update message, err error) {
	r, err := p.read(batchMessage(p.table.sql(fmt.Sprintf(lockAccount, id))), id, 1)
	if err != nil {
		return nil, err
	}
	return batchMessage(p.table.sql(fmt.Sprintf(updateAccount, r.records[0].balance+1, id))), nil
}

// post calls a procedure that adds 1 to a balance, and commits.
func (p *program) post(id, procedure int) error {
	return p.expected.increment(id, func() error {
		if _, err := p.read(rpcMessage(tds.RPCHeader{Name: p.table.sql(fmt.Sprintf(postProcedure, procedure))}, intParam(id)), id, 1); err != nil {
			return err
		}
		return p.sendAll(p.requests.commit)
	})
}

// useScratchTable copies a page to a new permanent table, reads the table and drops it.
func (p *program) useScratchTable(first int) error {
	table := fmt.Sprintf("dbo.scratch_%06d", p.id)
	check := p.expected.beginRead(first, pageRows)
	err := p.sendAll(batchMessage("CREATE TABLE "+table+" "+accountColumns), batchMessage("INSERT "+table+" "+p.pageText(first)), p.requests.commit)
	if err != nil {
		return err
	}
	if _, err := p.query(batchMessage(selectFrom+table+" ORDER BY id"), check); err != nil {
		return err
	}
	return p.sendAll(batchMessage("DROP TABLE "+table), p.requests.commit)
}

// A recordSet is a response with its decoded rows.
type recordSet struct {
	tdstest.Response
	records []record
}

// read sends a request that must return n consecutive accounts.
func (p *program) read(m message, first, n int) (recordSet, error) {
	return p.query(m, p.expected.beginRead(first, n))
}

func (p *program) query(m message, check func([]record) error) (recordSet, error) {
	r, err := p.send(m)
	if err != nil {
		return recordSet{}, err
	}
	records, err := decodeRecords(r, p.client.Version)
	if err != nil {
		return recordSet{}, fmt.Errorf("%w: %w", errWrongAnswer, err)
	}
	return recordSet{r, records}, check(records)
}

func (p *program) send(m message) (tdstest.Response, error) { return p.readResponse(m(p.client)) }

func (p *program) sendAll(messages ...message) error {
	for _, m := range messages {
		if _, err := p.send(m); err != nil {
			return err
		}
	}
	return nil
}
