package queryfault

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// raise has the severity of error 701, which a session cannot raise.
const raise = "RAISERROR('There is insufficient system memory to run this query.', 17, 1)"

// A Fault fails consecutive queries of the node. The zero value fails none.
type Fault struct {
	Kind      roundtrip.Kind // of the first query that fails; 0 means any
	Skip      int            // the number of such queries that succeed first
	Queries   int
	RollsBack bool
}

func (f Fault) String() string {
	if f.Queries == 0 {
		return "no fault"
	}
	return fmt.Sprintf("%s,skip=%d,queries=%d", describe(f.Kind, f.RollsBack), f.Skip, f.Queries)
}

// An Injector applies a Fault to the messages of a relay. It is safe for concurrent use.
type Injector struct {
	mu           sync.Mutex
	fault        Fault
	sent, failed []roundtrip.Kind
}

// Arm replaces the fault, and forgets earlier queries.
func (in *Injector) Arm(f Fault) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.fault = f
	in.sent = nil
	in.failed = nil
}

// Queries returns the queries that the node has sent since Arm, and those of them that have failed.
func (in *Injector) Queries() (sent, failed []roundtrip.Kind) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.sent), slices.Clone(in.failed)
}

// Apply replaces the node's message with a batch that fails, if the fault is due, and reports whether it has. It
// recognizes the requests of a Script. The caller must withhold those of other clients.
func (in *Injector) Apply(m *tds.Message, v tds.Version) bool {
	kind := kindOf(*m, v)
	if kind == 0 || bytes.HasSuffix(m.Payload, tds.AppendUTF16(nil, clientMark)) {
		return false
	}
	text := in.replacement(kind)
	if text == "" {
		return false
	}
	headers, _ := tds.DecodeAllHeaders(m.Payload, v)
	m.Type = tds.PacketSQLBatch
	m.Payload = tds.SQLBatch{Headers: headers, Text: text}.Append(nil, v)
	return true
}

func (in *Injector) replacement(kind roundtrip.Kind) string {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.sent = append(in.sent, kind)
	f := &in.fault
	switch {
	case len(in.failed) == f.Queries, len(in.failed) == 0 && f.Kind != 0 && kind != f.Kind:
		return ""
	case f.Skip > 0:
		f.Skip--
		return ""
	}
	in.failed = append(in.failed, kind)
	if f.RollsBack {
		return "IF @@TRANCOUNT > 0 ROLLBACK " + raise
	}
	return raise
}
