package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

const (
	// maxRounds limits the rounds of timeResets. It is small, because each reset fires the logon
	// triggers and can be audited.
	maxRounds = 31
	minRounds = 3
	// roundsTime is the time after which timeResets stops early, as on a distant server.
	roundsTime = 3 * time.Second
)

// measureCost times resets and catalog queries on one connection. It only reads. Once the catalog queries have taken
// o.Timeout in total, it skips the remaining kinds.
func measureCost(ctx context.Context, s Server, o Options) (*Cost, error) {
	began := time.Now()
	c, err := dial(ctx, s, tds.V74, o.Timeout)
	if err != nil {
		return nil, err
	}
	defer c.close()
	m := samples{login: time.Since(began), catalog: map[roundtrip.Kind][]repeated{}}
	if err := m.timeResets(c); err != nil {
		return nil, err
	}
	m.countDatabases(c)
	m.countLogins(c)
	if c.err != nil {
		return nil, c.err
	}
	m.timeCatalog(c)
	for i, note := range m.notes {
		m.notes[i] = s.redact(note)
	}
	return m.cost(), nil
}

func (m *samples) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(m.notes, text) {
		m.notes = append(m.notes, text)
	}
}

// timeResets times SELECT 1 with and without a reset, and a reset with USE. It interleaves these requests, so that a
// change in the server's load affects all alike.
func (m *samples) timeResets(c *client) error {
	use := "USE master"
	if strings.EqualFold(c.conn.Answer.Database, "master") {
		use = "USE tempdb"
	}
	timed := func(all *[]time.Duration, send func(string) response, sql string) error {
		began := time.Now()
		r := send(sql)
		if *all = append(*all, time.Since(began)); len(r.errors) > 0 {
			return r.errors[0]
		}
		return c.err
	}
	for round, began := 0, time.Now(); round < minRounds || round < maxRounds && time.Since(began) < roundsTime; round++ {
		if err := cmp.Or(timed(&m.reset, c.reset, "SELECT 1"), timed(&m.select1, c.batch, "SELECT 1")); err != nil {
			return err
		}
		if use == "" {
			continue
		}
		if err := timed(&m.resetUse, c.reset, use); err != nil && c.err == nil {
			m.note("A change of database was not measured: %v", err)
			m.resetUse, use = nil, ""
		}
		// Return to the login's database, so that the next timed reset does not have to.
		if use != "" {
			c.batch("USE " + sqlquote.Name(c.conn.Answer.Database))
		}
	}
	return c.err
}

func (m *samples) countDatabases(c *client) {
	r := c.batch("SELECT COUNT(*) FROM sys.databases WHERE name NOT IN (N'master', N'tempdb', N'model', N'msdb', N'rdsadmin')")
	n, err := strconv.Atoi(r.String())
	if err != nil || n <= 1 {
		m.note("The login sees no other user database. If the server has more, multiply the cold start by their number.")
	}
	m.databases = max(n, 1)
}

// countLogins counts the enabled SQL logins. A login without further permissions sees only itself and sa.
func (m *samples) countLogins(c *client) {
	r := c.batch("SELECT COUNT(*) FROM sys.server_principals WHERE type = 'S' AND is_disabled = 0")
	m.sqlLogins, _ = strconv.Atoi(r.String()) // 0 after an error; the report then assumes a number, and says so
}

func (m *samples) timeCatalog(c *client) {
	kinds := coldStartKinds()
	for kind := range roundtrip.Kinds() {
		if kind.Sender() == roundtrip.ByCatalog && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	began := time.Now()
	for _, kind := range kinds {
		if time.Since(began) > c.timeout {
			m.note("The catalog queries from %s on were not measured within %v (--timeout).", queryCheckID(kind), c.timeout)
			return
		}
		err := storedcode.Try(kind, c.conn.Answer.Database, func(q storedcode.Query) ([]string, error) {
			if q.Kind != kind { // a query of another kind only prepares the one to be timed
				return c.catalogQuery(q)
			}
			return m.timeTwice(c, q)
		}, new(roundtrip.Timings))
		switch {
		case errors.Is(err, storedcode.ErrPermission):
			m.note("The login lacks VIEW DEFINITION, so the catalog queries read less than a node's would.")
		case err != nil && !errors.As(err, new(roundtrip.NotSent)):
			delete(m.catalog, kind)
			m.note("%s was not measured: %v", queryCheckID(kind), err)
			if transient(err) {
				return
			}
		}
	}
}

func (m *samples) timeTwice(c *client, q storedcode.Query) (rows []string, err error) {
	// The server may have cached a plan for this text. A unique comment forces a compilation.
	q.Text += " /* " + rand.Text() + " */"
	var took [2]time.Duration
	for i := range took {
		began := time.Now()
		if rows, err = c.catalogQuery(q); err != nil {
			return nil, err
		}
		took[i] = time.Since(began)
	}
	m.catalog[q.Kind] = append(m.catalog[q.Kind], repeated{took[0], took[1]})
	return rows, nil
}
