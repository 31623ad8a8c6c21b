package tableview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/tds"
)

// grid is a table as printable text.
type grid struct {
	columns []column
	rows    int
	screen  terminal.Screen
}

type column struct {
	name    string
	cells   []string
	numeric bool
	width   int // longer cells are wrapped
}

const (
	gap = "  "
	// minWrapped is the minimum width of a wrapped column. Addresses and most names fit in it.
	minWrapped = 24
)

func newGrid(t status.Table, screen terminal.Screen) grid {
	g := grid{rows: len(t.Rows), screen: screen}
	for i, c := range t.Columns {
		col := column{name: status.Printable(c.Name), numeric: c.Kind == tds.ResultInt || c.Kind == tds.ResultFloat}
		col.width = Width(col.name)
		for _, row := range t.Rows {
			cell := status.Printable(status.Text(row[i]))
			col.cells, col.width = append(col.cells, cell), max(col.width, Width(cell))
		}
		g.columns = append(g.columns, col)
	}
	return g
}

func (g grid) fits() bool {
	total := -len(gap)
	for _, c := range g.columns {
		total += len(gap) + c.width
	}
	return total <= g.screen.Width
}

// fitted formats g for the screen's width. If the full table is too wide, it drops empty columns,
// moves constant columns into a heading, and wraps cells, as far as necessary. Failing that, it prints
// each row as a block. If the blocks would scroll off the screen and mayHide is true, it tries a table
// without the minor columns.
func (g grid) fitted(mayHide bool) string {
	if g.fits() {
		return g.table()
	}
	narrow, shared := g, []string(nil)
	narrow.columns = slices.DeleteFunc(slices.Clone(g.columns), func(c column) bool { return c.isConstant() && c.cells[0] == "" })
	if !narrow.fits() && g.rows > 1 && slices.ContainsFunc(narrow.columns, func(c column) bool { return !c.isConstant() }) {
		for _, c := range narrow.columns {
			if c.isConstant() {
				shared = append(shared, c.name+"="+c.cells[0])
			}
		}
		narrow.columns = slices.DeleteFunc(narrow.columns, column.isConstant)
	}
	var heading string
	if len(shared) > 0 {
		heading = strings.Join(Wrap("All rows: "+strings.Join(shared, ", "), g.screen.Width), "\n") + "\n"
	}
	if (g.rows > 1 || narrow.fits()) && narrow.wrapToFit() {
		return heading + narrow.table()
	}
	vertical := narrow.vertical()
	if mayHide && g.rows > 1 && g.screen.Height > 0 && strings.Count(vertical, "\n") > g.screen.Height {
		return heading + cmp.Or(narrow.abridged(), vertical)
	}
	return heading + vertical
}

// minorColumns are the columns that may be hidden in a list of clients, the least important first.
var minorColumns = strings.Fields("wait_type host age_ms requests of left_ms position address phase state user bucket in_transaction database pins why app")

// abridged returns a list of clients as a table of its main columns, or "" if that is impossible.
func (g grid) abridged() string {
	index := func(name string) int {
		return slices.IndexFunc(g.columns, func(c column) bool { return c.name == name })
	}
	var hidden []string
	for _, name := range minorColumns {
		i := index(name)
		if i < 0 || index("client") < 0 {
			continue
		}
		g.columns, hidden = slices.Delete(g.columns, i, i+1), append(hidden, name)
		if g.fits() {
			note := "Not shown: " + strings.Join(hidden, ", ") + ". Use --columns, or the format vertical or wide."
			return g.table() + strings.Join(Wrap(note, g.screen.Width), "\n") + "\n"
		}
	}
	return ""
}

func (c column) isConstant() bool {
	return !slices.ContainsFunc(c.cells, func(s string) bool { return s != c.cells[0] })
}

// wrapToFit narrows the widest columns until the table fits, and reports whether it does.
func (g grid) wrapToFit() bool {
	for i := range g.columns {
		g.columns[i].width = min(g.columns[i].width, max(g.screen.Width, minWrapped))
	}
	for !g.fits() {
		var widest *column
		for i := range g.columns {
			if c := &g.columns[i]; c.width > max(minWrapped, Width(c.name)) && (widest == nil || c.width > widest.width) {
				widest = c
			}
		}
		if widest == nil {
			return false
		}
		widest.width--
	}
	return true
}

func (g grid) table() string {
	var b strings.Builder
	write := func(color terminal.Color, cell func(column) string) {
		wrapped, height := make([][]string, len(g.columns)), 0
		for i, c := range g.columns {
			wrapped[i] = Wrap(cell(c), c.width)
			height = max(height, len(wrapped[i]))
		}
		for line := range height {
			parts := make([]string, len(g.columns))
			for i, c := range g.columns {
				if line < len(wrapped[i]) {
					parts[i] = wrapped[i][line]
				}
				parts[i] = Pad(parts[i], c.width, c.numeric)
			}
			b.WriteString(g.screen.Paint(color, strings.TrimRight(strings.Join(parts, gap), " ")) + "\n")
		}
	}
	write(terminal.Bold, func(c column) string { return c.name })
	write(terminal.Dim, func(c column) string { return strings.Repeat("-", c.width) })
	for row := range g.rows {
		write(terminal.Plain, func(c column) string { return c.cells[row] })
	}
	return b.String()
}

// vertical prints each row as a block, with a line for each value that is not empty.
func (g grid) vertical() string {
	var b strings.Builder
	names := 0
	for _, c := range g.columns {
		names = max(names, Width(c.name))
	}
	values := 0
	if g.screen.Width > 0 {
		values = max(g.screen.Width-names-len(gap), 2)
	}
	for row := range g.rows {
		if g.rows > 1 {
			b.WriteString(g.screen.Paint(terminal.Dim, fmt.Sprintf("-- row %d of %d", row+1, g.rows)) + "\n")
		}
		for _, c := range g.columns {
			if c.cells[row] == "" {
				continue
			}
			label := g.screen.Paint(terminal.Bold, Pad(c.name, names, false))
			for _, line := range Wrap(c.cells[row], values) {
				b.WriteString(label + gap + line + "\n")
				label = strings.Repeat(" ", names)
			}
		}
	}
	return b.String()
}
