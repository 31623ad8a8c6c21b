package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
)

// echoInstruction is a request's instruction to the echo server. It is sent in a comment after a plain
// statement, so that it does not affect the node's analysis.
type echoInstruction struct {
	serviceTime time.Duration // delay before the response
	rows        int           // number of result rows; 0: one row of one column
	cells       rowKind
}

// rowKind selects the column types of a result.
type rowKind string

// The kinds of rows, from the cheapest to the most expensive to parse.
const (
	cellsWide   rowKind = "wide"   // VARBINARY(8000) that fills a packet
	cellsMixed  rowKind = "mixed"  // INT, ten VARCHAR of 20 bytes
	cellsNarrow rowKind = "narrow" // INT NOT NULL, two INT NULL, one of them NULL
)

const instructionPrefix = "SELECT 1 -- echo"

func (o echoInstruction) text() string {
	text := instructionPrefix
	if o.serviceTime > 0 {
		text += " takes=" + o.serviceTime.String()
	}
	if o.rows > 0 {
		text += fmt.Sprintf(" rows=%d cells=%s", o.rows, o.cells)
	}
	return text
}

func (o echoInstruction) batch() []byte { return batch(o.text()) }

// parseInstruction parses the echo instruction in a batch. It returns the zero value if there is none.
func parseInstruction(text string) (o echoInstruction, err error) {
	rest, ok := strings.CutPrefix(text, instructionPrefix)
	if !ok {
		return o, nil
	}
	for _, f := range strings.Fields(rest) {
		key, value, _ := strings.Cut(f, "=")
		switch key {
		case "takes":
			o.serviceTime, err = time.ParseDuration(value)
		case "rows":
			o.rows, err = strconv.Atoi(value)
		case "cells":
			o.cells = rowKind(value)
		default:
			err = fmt.Errorf("echo: order %q is not known", f)
		}
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

// rowData is how many bytes of data a row needs to fill a packet: the row has
// a token byte and a two-byte length in addition.
const rowData = packetSize - tds.HeaderSize - 3

// row returns the columns of a result and one row of it.
func (c rowKind) row() (columns []tds.Column, row []byte) {
	le := binary.LittleEndian
	switch c {
	case cellsMixed:
		columns = append(columns, tds.Column{Name: "id", Type: tds.TypeInfo{ID: tds.TypeInt4, Size: 4}})
		row = append(row, byte(tds.TokenRow), 1, 0, 0, 0)
		for i := range 10 {
			columns = append(columns, tds.Column{Name: "c" + strconv.Itoa(i), Type: tds.TypeInfo{ID: tds.TypeBigVarChar, Size: 100}})
			row = append(le.AppendUint16(row, 20), strings.Repeat("x", 20)...)
		}
	case cellsNarrow:
		null := tds.TypeInfo{ID: tds.TypeIntN, Size: 4}
		columns = []tds.Column{{Name: "id", Type: tds.TypeInfo{ID: tds.TypeInt4, Size: 4}}, {Name: "a", Type: null}, {Name: "b", Type: null}}
		row = []byte{byte(tds.TokenRow), 1, 0, 0, 0, 4, 2, 0, 0, 0, 0}
	default:
		columns = []tds.Column{{Type: tds.TypeInfo{ID: tds.TypeBigVarBinary, Size: 8000}}}
		row = append(le.AppendUint16([]byte{byte(tds.TokenRow)}, rowData), make([]byte, rowData)...)
	}
	return columns, row
}

// rowsFor returns the number of rows needed for at least n bytes of payload.
func (c rowKind) rowsFor(n int) int {
	_, row := c.row()
	return (n + len(row) - 1) / len(row)
}

// writeRows sends a result set of o.rows identical rows. The column metadata goes first, in its own
// packet. The rows follow in full packets, many per Write; only the last packet may be shorter.
func (o echoInstruction) writeRows(w io.Writer) error {
	const room = packetSize - tds.HeaderSize
	columns, row := o.cells.row()
	head := tds.AppendColMetadata(nil, columns, protocol)
	first := tds.Header{Type: tds.PacketReply, Length: tds.HeaderSize + len(head), SPID: 51}
	if _, err := w.Write(append(first.Append(nil), head...)); err != nil {
		return err
	}
	// With p bytes per packet and r bytes per row, p rows fill exactly r packets.
	atOnce, packets := room, len(row)
	if len(row) == room {
		atOnce, packets = 16, 16
	}
	payload := make([]byte, 0, packets*room)
	for range atOnce {
		payload = append(payload, row...)
	}
	block := make([]byte, 0, packets*packetSize)
	for b := payload; len(b) > 0; b = b[room:] {
		block = append(tds.Header{Type: tds.PacketReply, Length: packetSize, SPID: 51}.Append(block), b[:room]...)
	}
	left := o.rows
	for ; left >= atOnce; left -= atOnce {
		if _, err := w.Write(block); err != nil {
			return err
		}
	}
	rest := tds.Done{Status: tds.DoneCount, Count: uint64(o.rows)}.Append(payload[:left*len(row):left*len(row)], protocol)
	_, err := w.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 51, packetSize, rest))
	return err
}
