package savedtables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Try tests one kind of request on a new connection, for the "sluice verify" command. The connection must be closed
// afterwards.
func Try(ctx context.Context, conn *backend.Conn, kind roundtrip.Kind, timings *roundtrip.Timings) error {
	server := &directServer{conn: conn, timings: timings}
	var err error
	switch kind {
	case roundtrip.CheckTables:
		var p Progress
		if err = server.open().SelfCheck(ctx, &p); err == nil && p.Disabled != 0 {
			err = fmt.Errorf("only tables with %v are affected: %w", p.Disabled, p.Cause)
		}
	case roundtrip.SaveTables, roundtrip.RestoreTables, roundtrip.DropTrialTables:
		err = server.trySamples(ctx)
	default:
		return roundtrip.ErrNoTrial
	}
	if f, ok := errors.AsType[*Failure](err); ok && server.lastError != nil && server.lastError.Number == f.Number {
		return fmt.Errorf("%w: %w", err, server.lastError) // it can quote only the samples
	}
	return err
}

// TryOtherSession tests that a save does not list the tables of another session, whether or not its own have the same
// names. Both connections must be new, and must be closed afterwards.
func TryOtherSession(ctx context.Context, own, other *backend.Conn) error {
	begin := func(conn *backend.Conn) *run {
		return (&directServer{conn: conn, timings: new(roundtrip.Timings)}).open().begin(ctx, roundtrip.CheckTables)
	}
	const shared = "CREATE TABLE #shared (a int)\n"
	r := begin(own)
	if err := begin(other).exec(shared + "CREATE TABLE #other (a int)"); err != nil {
		return err
	}
	if err := r.exec(shared); err != nil {
		return err
	}
	listed, err := r.list([]string{"#shared", "#other"})
	if err == nil && len(listed) != 1 {
		err = fmt.Errorf("a session with one table has %d in its list", len(listed))
	}
	return err
}

// ContinueCheck is Conn.SelfCheck on a connection that no client uses, and that must be closed afterwards. It is
// Interrupted as soon as yield returns true, which is called before each request.
func ContinueCheck(ctx context.Context, conn *backend.Conn, p *Progress, yield func() bool) error {
	return (&directServer{conn: conn, timings: new(roundtrip.Timings), yield: yield}).open().SelfCheck(ctx, p)
}

// trySamples saves the samples, and restores them after a reset. Saving them again must give the same copy.
func (s *directServer) trySamples(ctx context.Context) error {
	c, sql := s.open(), Settings
	var names []string
	for i, sample := range samples(0) {
		if !sample.mayBeRefused && sample.of != noPadding { // a server may ignore that option
			names = append(names, fmt.Sprintf("#sample%02d", i))
			sql += sample.createSQL(names[len(names)-1])
		}
	}
	if err := c.begin(ctx, roundtrip.CheckTables).exec(sql); err != nil {
		return err
	}
	saved, err := c.save(ctx, Options{Names: names})
	if err != nil {
		return err
	}
	r := c.begin(ctx, roundtrip.CheckTables)
	if _, err := r.list(nil); err != nil {
		return err
	}
	if len(r.trials) > 0 {
		return errors.New("trial tables were not dropped")
	}
	s.status = tds.StatusReset
	if err := c.Restore(ctx, saved); err != nil {
		return err
	}
	again, err := c.save(ctx, Options{Names: names, Proved: saved.Proof()})
	if err == nil && (!slices.Equal(again.Names(), names) || !slices.Equal(again.Proof().tables, saved.Proof().tables)) {
		err = errors.New("the restored tables differ from their originals")
	}
	return err
}

// directServer is a Server on a connection that no client uses. If its context ends, the connection is lost.
type directServer struct {
	conn      *backend.Conn
	timings   *roundtrip.Timings
	status    tds.Status // for the next request
	lastError *tds.ServerError
	yield     func() bool // may be nil
}

func (s *directServer) open() Conn {
	encryption := slices.ContainsFunc(s.conn.Answer.Features, func(f tds.Feature) bool { return f.ID == tds.FeatureColumnEncryption })
	return Conn{Server: s, Format: Format{Version: s.conn.Version, Encryption: encryption}}
}

// Run implements Server.
func (s *directServer) Run(ctx context.Context, r Request) (payload []byte, truncated bool, err error) {
	if s.yield != nil && r.Type != tds.PacketBulkLoad && s.yield() {
		return nil, false, ErrInterrupted
	}
	defer s.timings.Add(r.Kind, time.Now())
	stop := context.AfterFunc(ctx, s.conn.Abort)
	payload, err = s.exchange(r)
	if !stop() {
		return nil, false, context.Cause(ctx)
	}
	if response, _ := tds.DecodeResponse(payload, s.conn.Version, s.open().Format.Encryption); response.Error != nil {
		s.lastError = response.Error
	}
	return payload[:min(len(payload), r.Keep)], len(payload) > r.Keep, err
}

func (s *directServer) exchange(r Request) ([]byte, error) {
	const maxResponse = 8 * MaxBytes
	message := tds.AppendMessage(nil, r.Type, s.status, 0, s.conn.Answer.PacketSize, r.Body)
	s.status = 0
	if _, err := s.conn.Net.Write(message); err != nil {
		return nil, err
	}
	m, err := tds.ReadMessage(s.conn.Net, nil, maxResponse)
	return m.Payload, err
}
