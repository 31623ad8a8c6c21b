package sessionpool

import (
	"errors"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A TDS 7.1 transaction has no descriptor. So before each request on a former server, the node asks whether the open
// transaction is still the one that the client may finish. These are the only queries in session pooling.

// confirmTransaction returns why the request may not run on a former server, or nil. ok is false if the session
// has ended.
func (p *Pool) confirmTransaction(m client.Message) (why *refusal.Error, ok bool) {
	if p.format.Version.AtLeast(tds.V72) || !m.Begins || p.conn.Transaction() != client.OpenTransaction || !p.conn.Pass.OnFormerServer() {
		return nil, true
	}
	ask, needsError := p.shouldQueryBefore(m)
	if !ask {
		return nil, true
	}
	p.mu.Lock()
	p.recordMessage(m)
	p.mu.Unlock()
	server := query.Prober{Server: (*queryRunner)(p), Format: p.format}
	found, err := server.IdentifyTransaction(p.tds71.server)
	if err == nil && found.Failed {
		err = requireTransaction(server)
	}
	if err == nil && (found.ClearedError || found.Failed) && needsError {
		err = server.RaiseError()
	}
	if err != nil {
		p.sendFailed(m.Header.EOM(), false, err)
		return nil, false
	}
	if !found.Known {
		return nil, true
	}
	if found.Depth > 0 {
		p.updateTDS71(func(t *tds71State) { t.nesting.Set(found.Depth) })
	}
	return p.conn.Pass.ConfirmTransaction(p.transactionID(nil), found.ID), true
}

var errMayBeAborted = errors.New("the server failed an internal query, and may have rolled back the transaction")

// requireTransaction returns an error unless the server shows that a transaction is open.
func requireTransaction(server query.Prober) error {
	if state, err := server.InTransaction(true); err != nil || !state.Open {
		return errMayBeAborted
	}
	return nil
}

// shouldQueryBefore reports whether to ask before the request, and whether the request may need a nonzero @@ERROR,
// which the query clears.
func (p *Pool) shouldQueryBefore(m client.Message) (ask, needsError bool) {
	p.mu.Lock()
	state := p.tds71
	p.mu.Unlock()
	if m.Header.Type == tds.PacketBulkLoad || !state.server.MayIdentifyTransactions() {
		return false, false
	}
	r := readTDS71Request(m.Header, m.Packet[tds.HeaderSize:m.Header.Length])
	needsError = state.mayHaveError && r.mayNeedError()
	return !needsError || r.executes || query.MustIdentifyBefore(&r.verdict), needsError
}

// queryRunner is the query.Runner of a Pool between a request's arrival and its forwarding.
type queryRunner Pool

// Run implements query.Runner.
func (r *queryRunner) Run(q query.Request) (query.Result, error) {
	metrics := r.conn.Bucket().Metrics
	metrics.RoundTrips.Count(q.Kind.Purpose(), true)
	in := queryResponse{version: r.format.Version}
	err := r.server.Send(tds.AppendMessage(nil, q.Type, 0, 0, r.conn.PacketSize(), q.Body))
	if err == nil {
		err = r.read(&in, q.Keep)
	}
	if in.Error != nil {
		metrics.Failures.Report(roundtrip.Failure{Purpose: q.Kind.Purpose(), Database: r.conn.Pass.CurrentDatabase(), User: r.conn.Client().User, Err: in.Error})
	}
	return in.Result, err
}

// read reads one response. It waits for a slow server as long as the client does.
func (r *queryRunner) read(in *queryResponse, keep int) error {
	var walker tds.Walker
	r.format.Begin(&walker, in)
	socket := r.server.Attached()
	defer func() { _ = socket.SetReadDeadline(time.Time{}) }()
	for {
		_ = socket.SetReadDeadline(time.Now().Add(r.conn.Host().Grace))
		h, packet, err := r.server.Next()
		if errors.Is(err, os.ErrDeadlineExceeded) && !r.conn.Closed() && !r.conn.Left() {
			continue
		}
		if err == nil {
			err = in.AddPacket(&walker, h, packet, keep)
		}
		if err != nil {
			return err
		}
		r.server.Take(h.Length)
		switch {
		case !h.EOM():
		case in.Fatal || len(r.server.Buffered()) > 0:
			return client.ErrOutOfSync
		default:
			return nil
		}
	}
}

// queryResponse collects the response to a query.
type queryResponse struct {
	query.Result
	version tds.Version
}

// Token implements tds.Handler.
func (in *queryResponse) Token(t tds.Token, body []byte, _ int) error {
	return in.Add(t, body, in.version)
}
