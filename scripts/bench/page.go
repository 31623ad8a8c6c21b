package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A pageTable selects the figures that answer one question of docs/results/pooling.md.
// Rows and columns without figures are left out.
type pageTable struct {
	question, rowHeading string
	rows                 []pageRow
	columns              []pageColumn
}

// pageRow is one row of a pageTable. Each cell shows a figure that was measured on one of the row's
// targets. The figure comes from the benchmark that the column names, or else from the one in
// measure.
type pageRow struct {
	label, measure string
	targets        []string
}

type pageColumn struct {
	heading, measure, name string
}

// countNames are the figures that are whole numbers.
var countNames = []string{"clients", "nodes", "backends", "pins", "errors", "errors 8179", "errors of the node"}

// pageTables returns the tables for the named section of docs/results/pooling.md, or nil if the
// name is unknown.
func (r *report) pageTables(part string) []pageTable {
	switch part {
	case "peer":
		return []pageTable{peerTable()}
	case "roundtrip":
		return []pageTable{r.roundTripTable()}
	case "trips":
		return []pageTable{r.tripsTable("How many round trips and how much time does Sluice add?")}
	case "trips-half":
		return []pageTable{r.tripsTable("What does Sluice add on a slower link, where two cores can keep the pool half busy?")}
	case "walk":
		return []pageTable{r.walkTable()}
	case "tls":
		return []pageTable{r.tlsTable()}
	case "storm":
		return []pageTable{r.stormTable("How many statements per second does each method run on the emulated server?")}
	case "storm-echo":
		return []pageTable{r.stormTable("How many does it run if the server returns canned responses, so that the proxy's cost dominates?")}
	case "many":
		return r.manyTables()
	}
	return nil
}

// rowsOf returns a row for each target of a measurement.
func (r *report) rowsOf(measure string) (rows []pageRow) {
	for _, row := range r.tableOf(measure).rows {
		rows = append(rows, pageRow{row.target, measure, []string{row.target}})
	}
	return rows
}

func (r *report) measures() []string {
	return distinct(r.Figures, func(f figure) string { return f.Measure })
}

func peerTable() pageTable {
	t := pageTable{
		question: "How does each pooler compare with HAProxy in front of the same server?", rowHeading: "Relative to HAProxy",
		columns: []pageColumn{{poolerPgBouncer, measurePeer, poolerPgBouncer}, {poolerSluice, measurePeer, poolerSluice}},
	}
	for _, w := range peerLoads() {
		t.rows = append(t.rows, pageRow{label: w.row, targets: []string{w.row}})
	}
	t.rows = append(t.rows, pageRow{label: rowPeerCPU, targets: []string{rowPeerCPU}})
	return t
}

func (r *report) roundTripTable() pageTable {
	return pageTable{"What does `SELECT 1` cost?", "Path", r.rowsOf(measureRoundTrip), []pageColumn{
		{"1 client: p50 (µs)", "", "p50"},
		{"1 client: p99 (µs)", "", "p99"},
		{"1 client: added to the direct p50 (µs)", "", "added"},
		{"32 clients: requests per second", measureThroughput, "rate"},
		{"32 clients: proxy CPU per request (µs)", measureThroughput, "its CPU"},
	}}
}

func (r *report) tripsTable(question string) pageTable {
	return pageTable{question, "Driver and load", r.rowsOf(measureTrips), []pageColumn{
		{"Requests per operation", "", "requests per checkout"},
		{"Round trips per request", "", "total"},
		{"Waited for, per request", "", columnWaited},
		{"Operations per second", measureLoad, "checkouts"},
		{"p50 (ms)", measureLoad, "p50"},
		{"p50 relative to HAProxy", "", columnLatency},
		{"Offered load (% of the pool)", "", "offered load"},
		{"Checkouts queued (%)", "", "queued"},
		{"Node CPU per operation (µs)", measureLoad, "proxy's"},
		{"Errors", "", "errors"},
	}}
}

func (r *report) walkTable() pageTable {
	t := pageTable{question: "How fast does a large result pass?", rowHeading: "Path"}
	for _, measure := range r.measures() {
		_, kind, _ := strings.Cut(measure, ", ")
		t.rows = r.rowsOf(measure)
		t.columns = append(t.columns, pageColumn{"MB per second, " + kind, measure, "rate"}, pageColumn{"Proxy CPU (ms per MB), " + kind, measure, "its CPU"})
	}
	return t
}

func (r *report) stormTable(question string) pageTable {
	rows := r.rowsOf(measureStorm)
	if len(rows) > 0 {
		rows = append(rows, pageRow{"All methods", measureStormPins, []string{targetTransaction}})
	}
	return pageTable{question, "Method", rows, []pageColumn{
		{"Direct", "", targetDirect},
		{"HAProxy", "", targetHAProxy},
		{"Sluice", "", targetTransaction},
		{"Sluice relative to HAProxy", "", targetTransaction + ", of " + targetHAProxy},
		{"Pins", "", "pins"},
		{"Unknown handles", "", "errors 8179"},
		{"Node errors", "", "errors of the node"},
	}}
}

func (r *report) manyTables() []pageTable {
	load := pageTable{question: "How long do clients wait for a busy pool?", rowHeading: "Server time and path", columns: []pageColumn{
		{"Server connections", "", "backends"},
		{"Requests per second", "", "rate"},
		{"Wait: p50 (ms)", "", "wait p50"},
		{"Wait: p99 (ms)", "", "p99"},
		{"Wait: maximum (ms)", "", "max"},
	}}
	for _, measure := range r.measures() {
		if takes, ok := strings.CutPrefix(measure, measureManyPrefix); ok {
			load.rows = append(load.rows,
				pageRow{takes + ", direct", measure, []string{targetDirect}},
				pageRow{takes + ", HAProxy", measure, []string{targetHAProxy}},
				pageRow{takes + ", Sluice, active clients", measure, []string{targetTransaction, classActive}},
				pageRow{takes + ", Sluice, mostly idle clients", measure, []string{classIdle}})
		}
	}
	return []pageTable{load, {"What does an idle client cost?", "Pooling mode", r.rowsOf(measureManyMemory), []pageColumn{
		{"Clients", "", "clients"},
		{"Nodes", "", "nodes"},
		{"Go heap and stacks per client (bytes)", "", "heap+stack"},
		{"Resident memory per client (bytes)", "", "resident"},
		{"Errors in the run", measureManyCheck, "errors"},
		{"Pins in the run", measureManyCheck, "pins"},
	}}}
}

// cell returns the text of a figure, or "" if the report does not have it.
func (r *report) cell(row pageRow, column pageColumn) string {
	measure := cmp.Or(column.measure, row.measure)
	for _, f := range r.Figures {
		if f.Measure != measure || f.Name != column.name || !slices.Contains(row.targets, f.Target) {
			continue
		}
		if slices.Contains(countNames, f.Name) {
			return fmt.Sprintf("%.0f", f.Median)
		}
		return f.text()
	}
	return ""
}

// fill returns a page's table with the report's figures.
func (r *report) fill(p pageTable) (t table) {
	columns := slices.DeleteFunc(slices.Clone(p.columns), func(c pageColumn) bool {
		return !slices.ContainsFunc(p.rows, func(row pageRow) bool { return r.cell(row, c) != "" })
	})
	for _, c := range columns {
		t.columns = append(t.columns, c.heading)
	}
	for _, row := range p.rows {
		var cells []string
		for _, c := range columns {
			cells = append(cells, r.cell(row, c))
		}
		if strings.Join(cells, "") != "" {
			t.rows = append(t.rows, tableRow{row.label, cells})
		}
	}
	return t
}
