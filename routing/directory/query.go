package directory

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/golang-sql/sqlexp"
	mssql "github.com/microsoft/go-mssqldb"
	"github.com/microsoft/go-mssqldb/msdsn"

	"sluice.internal/sluice.git/configs"
)

// queryTimeout bounds the login, the query and reading its result.
const queryTimeout = 30 * time.Second

// The errors never quote the connection string, because any part of it may be the password.
var (
	errConnectionString = errors.New(`directory.connection_string is invalid: it must look like "Server=sql1,1433;Database=catalog;User Id=sluice;Password=..."`)
	errNoResult         = errors.New("the query must return one result set, with a name and a bucket in each row")
)

func parseConnectionString(s configs.Secret) (msdsn.Config, error) {
	c, err := msdsn.Parse(strings.TrimSpace(s.Reveal()))
	if err != nil || c.Parameters[msdsn.Server] == "" || !configs.IsHost(c.Host) { // msdsn defaults to localhost
		return msdsn.Config{}, errConnectionString
	}
	if c.Parameters[msdsn.AppName] == "" {
		c.AppName = "Sluice directory"
	}
	return c, nil
}

// closingDialer closes its connections when a context ends. The driver would otherwise wait for
// a hung server to acknowledge the cancellation.
type closingDialer struct{ until context.Context }

func (d closingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		context.AfterFunc(d.until, func() { conn.Close() })
	}
	return conn, err
}

func readQuery(ctx context.Context, c *configs.Config, earlier *Mapping) (*Mapping, error) {
	settings, err := connectionSettings(c)
	if err != nil {
		return nil, err
	}
	m, err := queryServer(ctx, c, settings, earlier)
	return m, cmp.Or(explainTLS(settings.Host, err), err)
}

func queryServer(ctx context.Context, c *configs.Config, settings msdsn.Config, earlier *Mapping) (_ *Mapping, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var dialer mssql.Dialer = closingDialer{ctx}
	if usesKeytab(settings) {
		if dialer, settings, err = windowsLogin(ctx, c, settings); err != nil {
			return nil, markRefusal(err)
		}
	}
	connector := mssql.NewConnectorConfig(settings)
	connector.Dialer = dialer
	db := sql.OpenDB(connector)
	defer func() { _ = db.Close() }()
	m, err := runQuery(ctx, db, c.Directory, bucketIDs(c), earlier)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, fmt.Errorf("the query did not complete within %s", queryTimeout)
	}
	return m, err
}

func runQuery(ctx context.Context, db *sql.DB, d configs.Directory, bucketIDs []string, earlier *Mapping) (*Mapping, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, markRefusal(err)
	}
	defer func() { _ = conn.Close() }()
	// Only closingDialer interrupts the query, so that every timeout is handled the same way.
	ctx = context.WithoutCancel(ctx)
	// Without a message queue, the driver leaks its reading goroutine if rows follow an error.
	messages := new(sqlexp.ReturnMessage)
	rows, err := conn.QueryContext(ctx, d.Query, messages)
	if err != nil {
		return nil, err
	}
	summary := make(chan responseSummary)
	go func() { summary <- summarize(ctx, messages) }()
	m, err := readResult(rows, d, bucketIDs, earlier)
	_ = rows.Close()
	_ = sqlexp.ReturnMessageEnqueue(ctx, messages, endOfResponse{}) // fails only if ctx ends
	switch s := <-summary; {
	case s.err != nil:
		return nil, s.err
	case s.resultSets > 1:
		return nil, errNoResult
	}
	return m, err
}

// A responseSummary is what the driver reports about a response apart from its rows.
type responseSummary struct {
	resultSets int
	err        error // the first one
}

// endOfResponse follows the driver's last message.
type endOfResponse struct{}

// summarize must run while the rows are read, because the driver blocks if its message queue is full.
func summarize(ctx context.Context, messages *sqlexp.ReturnMessage) (s responseSummary) {
	for {
		switch m := messages.Message(ctx).(type) {
		case sqlexp.MsgNext:
			s.resultSets++
		case sqlexp.MsgError:
			if s.err == nil {
				s.err = m.Error
			}
		case endOfResponse:
			return s
		}
	}
}

// readResult builds a mapping from the first result set, and reads the response to its end.
func readResult(rows *sql.Rows, d configs.Directory, bucketIDs []string, earlier *Mapping) (*Mapping, error) {
	if !rows.NextResultSet() && rows.Err() != nil { // check here, because Columns would hide a lost connection
		return nil, rows.Err()
	}
	titles, err := rows.Columns()
	if err != nil || len(titles) < 2 {
		return nil, errNoResult
	}
	at, err := columnsOf(titles, d.Key)
	if err != nil {
		return nil, err
	}
	var name, bucket sql.NullString
	targets := make([]any, len(titles))
	for i := range targets {
		targets[i] = new(any)
	}
	targets[at.name], targets[at.bucket] = &name, &bucket
	others := findAltNameColumns(titles, at, d.Key)
	b := newBuilder(bucketIDs, "row")
	b.m.Columns = at.describe(titles)
	b.reuse(earlier, "query")
	for row := 1; rows.Next(); row++ {
		if err := rows.Scan(targets...); err != nil {
			return nil, b.errorf(row, "%v", err)
		}
		if !name.Valid {
			continue
		}
		if p := (position{row, hashCells(name.String, bucket.String)}); !b.addUnchanged(p) {
			if err := b.add(p, normalizeNFC(trim(name.String)), trim(bucket.String)); err != nil {
				return nil, err
			}
		}
		for i := range others {
			var value sql.NullString
			if value.Scan(*targets[others[i].column].(*any)) == nil {
				others[i].recordValue(trim(name.String), trim(value.String))
			}
		}
	}
	for rows.Err() == nil && rows.NextResultSet() {
		continue // a later statement may fail
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	if err := others.checkAmbiguity(b.m, d.Key); err != nil {
		return nil, err
	}
	return b.finish()
}
