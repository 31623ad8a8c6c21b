package storedcode

import (
	"errors"
	"strconv"
)

// lookupParts is the number of queries into which a lookup is split if its response is too long. It is
// a power of two, and that many responses hold twice the text that maxBytes allows.
const lookupParts = 8

// lookupPart selects some of a lookup's objects by their IDs: from 1 to lookupParts, or allParts.
type lookupPart int

const allParts lookupPart = 0

// condition extends a WHERE clause on the given alias of sys.objects.
func (p lookupPart) condition(object string) string {
	if p == allParts {
		return ""
	}
	return " AND " + object + ".object_id & " + strconv.Itoa(lookupParts-1) + " = " + strconv.Itoa(int(p)-1)
}

// askDefinitions returns the rows of a definitionsQuery. A lookup of triggers may cover the tables of
// thousands of schemas, so it is read in parts if necessary. If the parts are still too long, it marks
// g as over its budget and returns errOverBudget.
func (g *graphRead) askDefinitions(batch []*node) ([]string, error) {
	database, earlier := g.databaseName(batch[0]), g.source.worker.problem
	policies := g.databases[batch[0].database].hasPolicies || g.source.catalog.hasPolicies()
	rows, err := g.source.ask(definitionsQuery(database, batch, policies, allParts))
	if !errors.Is(err, ErrTooLong) || len(batch) > 1 || !batch[0].indirect() || batch[0].optional {
		return rows, err
	}
	var all []string
	size := g.bytes
	for p := lookupPart(1); p <= lookupParts; p++ {
		rows, _, err := askForRow(g.source.ask, definitionsQuery(database, batch, policies, p), rowEnd)
		for _, row := range rows {
			size += len(row)
		}
		if size > maxBytes || errors.Is(err, ErrTooLong) {
			g.bytes = maxBytes + 1
			return nil, errOverBudget
		}
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	g.source.worker.problem = earlier
	return all, nil
}

var errOverBudget = errors.New("the definitions exceed the limit of one read")
