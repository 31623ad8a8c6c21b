package storedcode

import (
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
)

// A pool of one connection allows no hold, and cannot read code while a transaction is open. It
// therefore reads a database's code in advance, unless there is too much of it.

// maxInventory is the most procedures and tables with triggers that are read in advance.
const maxInventory = 200

// inventoryQuery lists procedures and tables with triggers. A row is rowProcedure or rowTable, the
// schema, a character 1, and the name.
func inventoryQuery(database string) request {
	sys := bracket(database) + ".sys"
	text := "SELECT TOP " + strconv.Itoa(maxInventory+1) + " CONCAT(CASE WHEN o.type = 'P' THEN N'p' ELSE N't' END, s.name" + binary + ", NCHAR(1), o.name" + binary + ")" +
		" FROM " + sys + ".objects o JOIN " + sys + ".schemas s ON s.schema_id = o.schema_id" +
		" WHERE o.type = 'P' OR o.object_id IN (SELECT parent_object_id FROM " + sys + ".objects WHERE type = 'TR')" +
		unionAll + "SELECT N'.'"
	return request{roundtrip.CatalogInventory, text}
}

// inventory returns the references to read in advance, with and without their schemas. It returns
// none if the pool allows holds, or if the catalog has had its turn since it last changed.
func (s source) inventory() (wanted []want) {
	c := s.catalog
	size, _ := c.lib.pool()
	unlock := c.lib.lock()
	view := c.readers.user
	due := maxHolds(size) == 0 && c.prefetch == prefetchDue && view != nil && view.login != nil
	unlock()
	if !due {
		return nil
	}
	rows, err := s.ask(inventoryQuery(c.key.Database))
	if err != nil || len(rows) > maxInventory+1 { // the code is then read on first use
		return nil
	}
	for _, ref := range parseInventory(rows) {
		unqualified := ref
		unqualified.Schema = ""
		wanted = append(wanted, want{view, unqualified}, want{view, ref})
	}
	return wanted
}

func parseInventory(rows []string) (refs []statement.Reference) {
	for _, row := range rows {
		if kindAndSchema, name, ok := strings.Cut(row, "\x01"); ok && kindAndSchema != "" {
			refs = append(refs, statement.Reference{Triggers: row[0] != rowProcedure, Schema: kindAndSchema[1:], Name: name})
		}
	}
	return refs
}
