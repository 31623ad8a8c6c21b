package brief

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	callInterval = 6 * time.Second
	// reportCount is the number of rarely used procedures.
	reportCount = 100
	// programMark ends the statements of programs, so that the relay can distinguish them from the node's.
	programMark = " /* program */"
	commit      = "IF @@TRANCOUNT > 0 COMMIT"
	search      = "EXEC dbo.search 1" + programMark
)

// A driver has the statements with which a program turns autocommit off, and commits. They have no mark, because
// the node recognizes their exact texts.
type driver struct{ autocommitOff, commit string }

var drivers = []driver{
	{"SET IMPLICIT_TRANSACTIONS ON", commit + " TRAN"},   // the drivers built into Windows
	{"BEGIN TRANSACTION", commit + " BEGIN TRANSACTION"}, // FreeTDS
}

func schema() []string {
	all := []string{
		"CREATE TABLE goods (id int, name nvarchar(20)) INSERT goods VALUES (1, N'nail')",
		"CREATE TABLE sales (id int)",
		"CREATE PROCEDURE dbo.browse_goods AS SELECT name FROM goods",
		// Only inspection can show that this procedure has not written.
		"CREATE PROCEDURE dbo.search @id int AS DECLARE @q nvarchar(200) = N'SELECT name FROM goods' " +
			"IF @id > 0 SET @q = @q + N' WHERE id = @id' EXEC sp_executesql @q, N'@id int', @id",
	}
	for i := range reportCount {
		all = append(all, fmt.Sprintf("CREATE PROCEDURE dbo.report%d AS SELECT COUNT(*) FROM goods", i))
	}
	return all
}

// A program is a desktop application that commits only after a write.
type program struct {
	client *tdstest.Client
	driver driver
	random *rand.Rand

	writes  int
	slowest call
}

// A call is one action of a program's user.
type call struct {
	statements []string
	began      time.Time
	took       time.Duration
}

// run makes calls until ctx ends or a call fails.
func (p *program) run(ctx context.Context) error {
	testwait.Pause(ctx, time.Duration(p.random.Int64N(int64(callInterval))))
	for ctx.Err() == nil {
		c := call{statements: p.nextStatements(), began: time.Now()}
		if err := execute(p.client, c.statements...); err != nil {
			return err
		}
		c.took = time.Since(c.began)
		if c.took > p.slowest.took {
			p.slowest = c
		}
		testwait.Pause(ctx, callInterval-c.took%callInterval)
	}
	return nil
}

func (p *program) nextStatements() []string {
	switch percent := p.random.IntN(100); {
	case percent < 10:
		return []string{search}
	case percent < 20:
		p.writes++
		return []string{"INSERT sales VALUES (1)" + programMark, p.driver.commit}
	case percent < 23:
		return []string{fmt.Sprint("EXEC dbo.report", p.random.IntN(reportCount), programMark)}
	case percent < 60:
		return []string{"EXEC dbo.browse_goods" + programMark}
	}
	return []string{"SELECT name FROM goods WHERE id = 1" + programMark}
}

func execute(c *tdstest.Client, statements ...string) error {
	for _, text := range statements {
		_ = c.Conn().SetDeadline(time.Now().Add(testwait.Timeout))
		r, err := c.Query(text)
		if err == nil {
			err = r.Err()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}
