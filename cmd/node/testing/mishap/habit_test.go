package mishap

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds/tdstest"
)

var schema = []string{
	"CREATE TABLE entries (transfer int, seen nvarchar(200), expected nvarchar(200))",
	"CREATE TABLE rates (id int PRIMARY KEY)",
	"INSERT rates VALUES (1)",
	"CREATE PROCEDURE dbo.list_rates @trace int AS IF @trace = 1 INSERT rates VALUES (2) SELECT id FROM rates",
}

// A habit is a program's transaction, and its reaction to an error.
type habit struct {
	name      string
	steps     []kind
	meets     []int    // the steps before which a program can wait for the mishap, because it needs no connection then
	typical   kind     // the request that the mishap must delay
	results   []string // situations that its timeout must lead to
	rollsBack bool     // otherwise it ignores errors. It repeats a lock and a writeAlone in either case.
}

func (h habit) switches() bool { return slices.Contains(h.steps, switchOn) }

// atStartup is the step at which a program sets its options and turns autocommit off.
const atStartup = -1

var (
	transferSteps = []kind{begin, read, write, write, commit}

	rollingBack = habit{name: "rolls back", steps: transferSteps, meets: []int{0, 1, 2}, typical: write, rollsBack: true}
	ignoring    = habit{name: "ignores every error", steps: transferSteps, meets: []int{atStartup, 0, 1, 2}, typical: write, results: []string{refusedWrite}}
)

var habits = []habit{
	rollingBack,
	ignoring,
	{name: "retries a lock", steps: []kind{begin, read, lock, write, write, commit}, meets: []int{2}, typical: lock, rollsBack: true},
	{name: "commits after a read", steps: []kind{begin, read, commit}, meets: []int{1, 2}, typical: read},
	{name: "commits after a procedure", steps: []kind{begin, read, browse, commit}, meets: []int{2}, typical: browse, results: []string{emptyCommit}},
	{name: "commits a single write", steps: []kind{begin, write, commit}, meets: []int{1}, typical: write, results: []string{emptyCommit}},
	{
		name: "commits by turning autocommit on", steps: []kind{begin, write, switchOn, writeAlone, writeAlone, switchOff}, meets: []int{1},
		typical: write, results: []string{emptyCommit, storedAlone},
	},
	{
		name: "nests a transaction", steps: []kind{begin, read, write, nest, write, unnest, commit}, meets: []int{2},
		typical: write, results: []string{refusedWrite},
	},
	{name: "changes a setting", steps: []kind{set, begin, read, set, write, write, commit}, meets: []int{0, 3}, typical: set},
	{name: "changes a setting beside a read", steps: []kind{begin, read, setAndRead, commit}, meets: []int{2}, typical: setAndRead},
	{
		name: "changes a setting beside a procedure", steps: []kind{begin, read, setAndBrowse, commit}, meets: []int{2},
		typical: setAndBrowse, results: []string{emptyCommit},
	},
	{name: "changes its database", steps: []kind{use, begin, write, write, commit}, meets: []int{0}, typical: use},
}

// A setting is a statement, and an expression that shows its effect.
type setting struct{ text, expression, value string }

var (
	xactAbort     = setting{"SET XACT_ABORT ON", "@@OPTIONS & 16384", "16384"}
	otherDatabase = setting{"USE app2", "DB_NAME()", "app2"}

	options = []setting{
		{"SET DATEFORMAT dmy", "MONTH(CAST('03/04/2027' AS datetime))", "4"},
		{"SET DATEFIRST 3", "@@DATEFIRST", "3"},
		{"SET TEXTSIZE 5000", "@@TEXTSIZE", "5000"},
		{"SET NOCOUNT ON", "@@OPTIONS & 512", "512"},
	}
)

// lockTimeout differs between programs, so that a connection needs setup whenever its program changes.
func lockTimeout(program int) setting {
	ms := fmt.Sprint(1_000_000 + program)
	return setting{"SET LOCK_TIMEOUT " + ms, "@@LOCK_TIMEOUT", ms}
}

// describeSettings returns an expression for all settings that the program has sent, and its right value.
func (p *program) describeSettings() (expression, value string) {
	var parts []string
	for _, s := range p.settings {
		parts = append(parts, s.expression, "N' '")
		value += s.value + " "
	}
	return "CONCAT(" + strings.Join(parts, ", ") + ")", value
}

const (
	readText   = "SELECT id FROM app1.dbo.rates"
	browseText = "EXEC dbo.list_rates 0"
)

// requestFor returns the request of a step, or a zero one if the step needs none.
func (p *program) requestFor(step kind, t *transfer) request {
	switch step {
	case begin:
		return p.driver.begin
	case commit:
		return p.driver.commit
	case rollback:
		return p.driver.rollback
	case switchOn:
		return p.driver.on
	case switchOff:
		return p.driver.off
	case nest:
		return statement(nest, "BEGIN TRAN")
	case unnest:
		return statement(unnest, "COMMIT TRAN")
	case read:
		return statement(read, readText)
	case lock:
		return statement(lock, "SELECT id FROM rates WITH (UPDLOCK) WHERE id = 1")
	case browse:
		return statement(browse, browseText)
	case set:
		return p.change(set, pick(p.random, options...))
	case setAndRead:
		return p.change(step, pick(p.random, options...), readText)
	case setAndBrowse:
		return p.change(step, pick(p.random, options...), browseText)
	case use:
		return p.change(use, otherDatabase)
	}
	expression, value := p.describeSettings()
	form := pick(p.random, statement, call)
	return form(step, fmt.Sprintf("INSERT app1.dbo.entries VALUES (%d, %s, N'%s') /* %d */", t.id, expression, value, t.writes)) // no write repeats another
}

// change returns the request for a setting and the statements beside it, unless the program has sent the setting before.
func (p *program) change(k kind, s setting, beside ...string) request {
	if slices.Contains(p.settings, s) {
		return request{}
	}
	text := strings.Join(append([]string{s.text}, beside...), "; ")
	return request{k, text, func(c *tdstest.Client) error {
		p.settings = append(p.settings, s)
		return c.Batch(text+programMark, 0)
	}}
}
