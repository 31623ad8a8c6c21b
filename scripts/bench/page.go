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

// pageTable returns the table for the named section of docs/results/pooling.md, or false if the
// name is unknown.
func (r *report) pageTable(part string) (pageTable, bool) {
	switch part {
	case "peer":
		return peerTable(), true
	case "roundtrip":
		return r.roundTripTable(), true
	case "trips":
		return r.tripsTable(), true
	}
	return pageTable{}, false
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

func (r *report) tripsTable() pageTable {
	return pageTable{"How many round trips and how much time does Sluice add?", "Driver and load", r.rowsOf(measureTrips), []pageColumn{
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

// cell returns the text of a figure, or "" if the report does not have it.
func (r *report) cell(row pageRow, column pageColumn) string {
	measure := cmp.Or(column.measure, row.measure)
	for _, f := range r.Figures {
		if f.Measure != measure || f.Name != column.name || !slices.Contains(row.targets, f.Target) {
			continue
		}
		if f.Name == "errors" {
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
