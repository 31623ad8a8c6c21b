package queryfault

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/tds"
)

// clientMark ends the batches of a Script that might resemble the node's.
const clientMark = " /* client */"

// A step is a request of a program, or an event between two requests. A direct connection skips events.
type step struct {
	name    string
	send    func(*program) error
	cancels bool
	arms    bool // no query fails before this step
	event   func(*program)
}

// control returns a batch that the node must see exactly as drivers send it.
func control(text string) step {
	return step{name: text, send: func(p *program) error { return p.client.Batch(text, 0) }}
}

func batch(text string) step { return control(text + clientMark) }

func insert(value any) string { return fmt.Sprintf("INSERT ledger (n) VALUES (%v)", value) }

func write(value any) step { return batch(insert(value)) }

func manager(name string, m tds.TransMgr) step {
	return step{name: name, send: func(p *program) error { return p.client.TransMgr(m) }}
}

// prepareAndRun calls sp_prepexec.
func prepareAndRun(text string) step {
	const statusOffset, byReference = 1, 1 // after the empty name (MS-TDS 2.2.6.6)
	handle := append(tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(nil), 0)
	handle[statusOffset] = byReference
	params := slices.Concat(handle, textParam(""), textParam(text))
	return step{name: "sp_prepexec " + text, send: func(p *program) error {
		return p.client.RPC(tds.RPCHeader{ProcID: tds.ProcPrepExec}, params, 0)
	}}
}

func textParam(text string) []byte {
	value := tds.AppendUTF16(nil, text)
	b := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000, Collation: [5]byte(tds.DefaultCollation())}}.Append(nil)
	return append(binary.LittleEndian.AppendUint16(b, uint16(len(value))), value...)
}

// These durations are inputs. If the node is slower, a query may merely not be sent.
const (
	cancelTime = 200 * time.Millisecond
	lookupTime = 3 * time.Second
	idleTime   = 300 * time.Millisecond
)

var (
	execute  = step{name: "sp_execute", send: func(p *program) error { return p.client.Batch(fmt.Sprint("EXEC sp_execute ", p.handle), 0) }}
	reset    = step{name: "a reset", send: func(p *program) error { return p.client.Batch("SELECT 1", tds.StatusReset) }}
	canceled = step{name: "a cancel", cancels: true, send: batch("WAITFOR DELAY '01:00:00'").send}

	idle     = step{name: "a pause", event: func(*program) { time.Sleep(idleTime) }}
	lookup   = step{name: "a pause for a lookup", event: func(*program) { time.Sleep(lookupTime) }}
	arm      = step{name: "the start of faults", arms: true, event: func(p *program) { p.site.Injector.Arm(p.fault) }}
	handover = step{name: "a neighbor's request", event: func(p *program) { p.admitNeighbor(p.site.Node) }}
	eviction = step{name: "another tenant's request", event: func(p *program) { p.admitNeighbor(p.site.OtherTenant) }}
	move     = step{name: "a move of the database", event: func(p *program) { p.site.Move() }}
)
