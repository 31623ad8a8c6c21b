package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"

	"sluice.internal/sluice.git/tds"
)

const (
	reportEvery       = 10 // one call in this many is a report
	invalidObjectName = 208

	// longRows is more than the largest @@ROWCOUNT that a node restores.
	longRows  = 70_000
	longQuery = "SELECT TOP (%d) a.id FROM dbo.accounts a, dbo.accounts b, dbo.accounts c, dbo.accounts d"
	// wideRows make 6 MB, which is more than the socket buffers hold.
	wideRows  = 1500
	wideQuery = "SELECT TOP (%d) a.id, CAST(REPLICATE('x', 4000) AS varchar(4000)) FROM dbo.accounts a, dbo.accounts b, dbo.accounts c"
)

// onlyReads reports whether the program never writes, which is true for half of the programs of each driver.
func (p *program) onlyReads() bool {
	const driversInRotation = 4
	return p.id/driversInRotation%2 == 0
}

// dailyCall replaces a write by a read, if the program never writes.
func (p *program) dailyCall(c call) call {
	if p.onlyReads() {
		c.choice = c.choice * readPermille / 1000
	}
	return c
}

// performDaily makes an ordinary call of a working day. Browsing goes through the view.
func (p *program) performDaily(ctx context.Context, c call) error {
	c = p.dailyCall(c)
	if c.permille() >= browsePermille {
		return p.perform(ctx, c)
	}
	first := p.randomAccount()
	text := fmt.Sprintf(selectFrom+accountView+" WHERE id BETWEEN %d AND %d ORDER BY id", first, first+pageRows-1)
	_, err := p.read(batchMessage(p.table.sql(text)), first, pageRows)
	return err
}

func (p *program) report(procedure int) error {
	return p.callReader(fmt.Sprintf(reportProcedure, procedure), pageRows)
}

// search calls a procedure that builds its SQL.
func (p *program) search() error { return p.callReader("dbo.search", 1) }

// callReader calls a procedure that returns n consecutive accounts.
func (p *program) callReader(name string, n int) error {
	first := p.randomAccount()
	_, err := p.read(rpcMessage(tds.RPCHeader{Name: p.table.sql(name)}, intParam(first)), first, n)
	return err
}

// A habit is a rare call that writes nothing, and is not a plain read that succeeds. No commit follows it.
type habit func(*program) error

func habits() []habit {
	return []habit{
		(*program).readMissingTable,
		(*program).cancelQuery,
		(*program).readLongResult,
		(*program).beginBrowse,
		(*program).search,
		func(p *program) error { return p.callReader("dbo.find_or_add", 1) },
		(*program).listSessions,
	}
}

func (p *program) readMissingTable() error {
	switch err := p.runBatches(selectFrom + "dbo.accounts_of_last_year"); {
	case err == nil:
		return fmt.Errorf("%w: no error for a missing table", errWrongAnswer)
	case errorNumber(err) == invalidObjectName:
		return nil
	default:
		return err
	}
}

// cancelQuery closes a large result after its first rows.
func (p *program) cancelQuery() (failure error) {
	if err := p.beginWideResult(); err != nil {
		return err
	}
	if err := p.client.Attention(); err != nil {
		return err
	}
	// If Sluice has rejected the request, the attention is acknowledged in a further response.
	for {
		r, err := p.client.Read()
		if err != nil {
			return err
		}
		failure = cmp.Or(failure, r.Err())
		if done, _ := r.Done(); done.Status&tds.DoneAttention != 0 {
			return failure
		}
	}
}

func (p *program) readLongResult() error {
	if err := p.client.Batch(fmt.Sprintf(longQuery, longRows), 0); err != nil {
		return err
	}
	return p.readRows(longRows)
}

// beginBrowse leaves a large result unread until the program's next call.
func (p *program) beginBrowse() error {
	err := p.beginWideResult()
	p.openBrowse = err == nil
	return err
}

// finishBrowse reads the rest of the open result, if there is one.
func (p *program) finishBrowse() error {
	if !p.openBrowse {
		return nil
	}
	p.openBrowse = false
	return p.readRows(wideRows)
}

func (p *program) beginWideResult() error {
	if err := p.client.Batch(fmt.Sprintf(wideQuery, wideRows), 0); err != nil {
		return err
	}
	return p.conn.awaitData()
}

func (p *program) readRows(n int) error {
	r, err := p.readResponse(nil)
	if err == nil && r.Rows != n {
		return fmt.Errorf("%w: %d rows instead of %d", errWrongAnswer, r.Rows, n)
	}
	return err
}

// listSessions asks only for the running sessions. Transaction pooling refuses a list of all users.
func (p *program) listSessions() error {
	r, err := p.send(batchMessage("EXEC sp_who 'active'"))
	if err == nil && r.Rows == 0 {
		return fmt.Errorf("%w: sp_who lists no session", errWrongAnswer)
	}
	return err
}

// A peekConn can wait for a response without consuming it.
type peekConn struct {
	net.Conn
	ahead []byte
}

func (c *peekConn) awaitData() error {
	first := make([]byte, 1)
	n, err := io.ReadFull(c.Conn, first)
	c.ahead = first[:n]
	return err
}

func (c *peekConn) Read(b []byte) (int, error) {
	if len(c.ahead) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.ahead)
	c.ahead = c.ahead[n:]
	return n, nil
}
