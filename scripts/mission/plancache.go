package main

import (
	"crypto/sha256"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// catalogQuery is a call of sp_executesql by which the node reads the catalog.
type catalogQuery struct {
	text   string   // the call without its parameters
	values []string // the literals for @p0, @p1 and so on
}

var stringLiteral = regexp.MustCompile(`N'(?:[^']|'')*'`)

func parseCatalogQuery(sql string) (q catalogQuery) {
	if strings.Contains(sql, "ROLLBACK") { // the batch that releases a transaction has a call for each procedure
		return catalogQuery{text: sql}
	}
	if i := strings.LastIndex(sql, "EXEC sp_executesql N''"); i > 0 { // in a client's transaction, the query is nested twice
		sql = strings.ReplaceAll(strings.TrimSuffix(sql[i:], "'"), "''", "'")
	}
	text, parameters, found := strings.Cut(sql, ", N'@p0 ")
	if q.text = text; found {
		_, parameters, _ = strings.Cut(parameters, "'")
		q.values = stringLiteral.FindAllString(parameters, -1)
	}
	return q
}

// withValues returns the call with literals in place of its parameters.
func (q catalogQuery) withValues() string {
	var pairs []string
	for i, value := range slices.Backward(q.values) { // @p10 takes precedence over @p1
		pairs = append(pairs, "@p"+strconv.Itoa(i), strings.ReplaceAll(value, "'", "''"))
	}
	return strings.NewReplacer(pairs...).Replace(q.text)
}

// planCache remembers the catalog texts that the server has compiled. As on SQL Server, a plan belongs to
// the session's current database. No plan is ever evicted.
type planCache struct {
	mu    sync.Mutex
	plans map[[sha256.Size]byte]bool
}

// add reports whether the text is new.
func (c *planCache) add(database, text string) bool {
	key := sha256.Sum256([]byte(database + " " + text))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.plans == nil {
		c.plans = map[[sha256.Size]byte]bool{}
	}
	seen := c.plans[key]
	c.plans[key] = true
	return !seen
}

func (c *planCache) len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.plans)
}
