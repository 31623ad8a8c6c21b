package main

import (
	"context"
	"fmt"
)

const measureStream = "large result"

// stream measures how fast a large result comes through, from the request to
// the last byte.
func stream(ctx context.Context, r *report, targets []target, s sizes, request []byte) error {
	conns, err := dialEach(ctx, targets)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	rates, _, err := transfer(ctx, targets, conns, request, s.streamBytes, s.streamBlocks, hangTimeout)
	if err != nil {
		return err
	}
	for i, t := range targets {
		r.add(measureStream, t.name, "rate", "MB/s", rates[i]...)
		compare(r, measureStream, targets, rates, i)
	}
	return nil
}

// sqlRowData is the number of data bytes per row when the backend is a SQL server.
const sqlRowData = 8000

// streamRequest asks for a result of at least size bytes.
func streamRequest(backend string, size int) []byte {
	if backend == backendEcho {
		return echoInstruction{rows: (size + rowData - 1) / rowData, cells: cellsWide}.batch()
	}
	const digits = "(VALUES (0),(1),(2),(3),(4),(5),(6),(7),(8),(9))"
	return batch(fmt.Sprintf("SELECT TOP (%d) REPLICATE('x', %d) FROM %s a(n) CROSS JOIN %s b(n) CROSS JOIN %s c(n) CROSS JOIN %s d(n)",
		(size+sqlRowData-1)/sqlRowData, sqlRowData, digits, digits, digits, digits))
}
