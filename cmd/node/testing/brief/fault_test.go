package brief

import (
	"bytes"
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

const (
	faultLength = 3 * time.Second
	// margin is the time that a node may add to a fault.
	margin     = 2 * time.Second
	delayLimit = faultLength + margin
	// resolverTimeout is the default of resolv.conf.
	resolverTimeout = 5 * time.Second
	// catchUp is the time to run the calls that have queued during that timeout.
	catchUp = 250 * time.Millisecond
)

// A kind classifies what a node sends. Kinds can be combined into a set.
type kind uint

const (
	programRequest kind = 1 << iota
	programSearch
	programCommit
	inspectionQuery
	catalogQuery
	otherQuery // of the node, such as the setup of a connection
	handshake
	outsiderLogin // to the programs' database
	nameLookup
	redisCall

	ownQueries     = inspectionQuery | catalogQuery | otherQuery
	serverMessages = programRequest | programSearch | programCommit | ownQueries | handshake | outsiderLogin
)

func kindOf(m tds.Message) kind {
	has := func(text string) bool { return bytes.Contains(m.Payload, tds.AppendUTF16(nil, text)) }
	switch {
	case m.Type == tds.PacketLogin7 && has(outsider) && has(database):
		return outsiderLogin
	case m.Type == tds.PacketLogin7, m.Type == tds.PacketPreLogin:
		return handshake
	case bytes.HasPrefix(m.Payload, tds.AppendUTF16(nil, commit)): // the node may omit a chained BEGIN
		return programCommit
	case has(search):
		return programSearch
	case m.Type == tds.PacketAttention, has(programMark):
		return programRequest
	case has("sys.dm_tran_locks"):
		return inspectionQuery
	case has("sys.objects"), has("sys.sql_modules"):
		return catalogQuery
	}
	return otherQuery
}

// A fault stalls or fails some of what the nodes send.
type fault struct {
	name    string
	trigger kind // the fault begins with the first of these after the warm-up, so it cannot miss
	affects kind
	errors  []tds.ServerError // the server's response; nil for a stall
	silence time.Duration     // how long a lookup takes to fail
	limit   time.Duration     // the longest time that a call may take
}

var (
	outOfMemory  = []tds.ServerError{{Number: 701, Class: 17, Text: "There is insufficient system memory in resource pool 'default' to run this query."}}
	logonTrigger = []tds.ServerError{{Number: 17892, Class: 14, Text: "Logon failed due to trigger execution."}}
	noUser       = []tds.ServerError{{Number: 4060, Class: 11, Text: "Cannot open database."}, {Number: 18456, Class: 14, Text: "Login failed."}}

	serverStall  = fault{name: "server stall", trigger: inspectionQuery, affects: serverMessages, limit: delayLimit}
	catalogStall = fault{name: "catalog stall", trigger: catalogQuery, affects: catalogQuery, limit: delayLimit}
	// The programs' own requests are spared, because they would also fail on a direct connection.
	error701 = fault{name: "error 701", trigger: inspectionQuery, affects: ownQueries, errors: outOfMemory, limit: delayLimit}
)

// from returns the same fault with another beginning.
func (f fault) from(name string, trigger kind) fault {
	f.name += " from " + name
	f.trigger = trigger
	return f
}

// An injection is one occurrence of a fault. It is safe for concurrent use.
type injection struct {
	fault
	begun chan struct{}

	mu     sync.Mutex
	armed  bool
	endsAt time.Time
	hits   int
}

func newInjection(f fault) *injection { return &injection{fault: f, begun: make(chan struct{})} }

// arm lets the fault's next trigger begin it.
func (in *injection) arm() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.armed = true
}

// hit reports whether the fault affects something that is sent now, and counts it if so.
func (in *injection) hit(k kind) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.armed && k&in.trigger != 0 {
		in.armed = false
		in.endsAt = time.Now().Add(faultLength)
		close(in.begun)
	}
	if k&in.affects == 0 || !time.Now().Before(in.endsAt) {
		return false
	}
	in.hits++
	return true
}

func (in *injection) hitCount() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.hits
}

// awaitEnd may be called only after the fault has begun.
func (in *injection) awaitEnd(ctx context.Context) { testwait.Pause(ctx, time.Until(in.endsAt)) }
