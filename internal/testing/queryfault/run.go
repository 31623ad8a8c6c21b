package queryfault

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	fatalClass = 20
	valueLost  = 50035
	hangTime   = 2 * time.Minute
)

// A Site is a new node with a pool of one connection, in front of a database with the Schema.
type Site struct {
	Node, Server func(tds.Version) *tdstest.Client // these log in
	OtherTenant  func(tds.Version) *tdstest.Client // logs in to another database of the bucket
	Injector     *Injector
	Move         func() // routes the database to another bucket
	// VirtualTime means that lookups end within a script's pauses. Otherwise a reader may not be known as one in time.
	VirtualTime bool
}

// A program is one run of a Script.
type program struct {
	site      *Site // nil on a direct connection
	fault     Fault
	client    *tdstest.Client
	handle    int32 // of the last prepared statement
	neighbors []*tdstest.Client

	errors []int32 // for each completed step
	end    error   // what has disconnected the program
}

// Run runs the script through the node, and then directly, up to any disconnect. The errors and the stored rows
// must be the same, so the transaction of a disconnected program must store nothing.
func (s Script) Run(site *Site, f Fault) error {
	pooled := &program{site: site, fault: f, client: site.Node(s.version)}
	if !slices.ContainsFunc(s.steps, func(s step) bool { return s.arms }) {
		site.Injector.Arm(f)
	}
	pooled.run(s.steps)
	for _, n := range pooled.neighbors {
		_ = n.Close()
	}
	got, pooledErr := takeRows(site)
	direct := &program{client: site.Server(s.version)}
	direct.run(s.steps[:len(pooled.errors)])
	want, directErr := takeRows(site)
	switch err := errors.Join(pooledErr, directErr, direct.end); {
	case err != nil:
		return err
	case !slices.Equal(got, want), !slices.Equal(pooled.errors, direct.errors):
		return errors.Join(fmt.Errorf("rows %v and errors %v, but directly %v and %v", got, pooled.errors, want, direct.errors), pooled.end)
	case pooled.end != nil && !s.permits(pooled.end, f, site):
		return fmt.Errorf("disconnected without a permitted cause, at %s: %w", s.steps[len(pooled.errors)].name, pooled.end)
	}
	return nil
}

func (s Script) permits(disconnect error, f Fault, site *Site) bool {
	_, failed := site.Injector.Queries()
	if len(failed) == 0 || errors.Is(disconnect, os.ErrDeadlineExceeded) {
		return false
	}
	if e, ok := errors.AsType[*tds.ServerError](disconnect); ok && e.Number == valueLost {
		return slices.ContainsFunc(failed, func(k roundtrip.Kind) bool { return k.Purpose() == roundtrip.SaveValues || k == roundtrip.SaveAndEnd })
	}
	return s.risk == always || f.RollsBack && (s.risk == atRollback || !site.VirtualTime)
}

// takeRows returns the stored rows, and deletes them. Its first statement waits for the end of an open transaction.
func takeRows(site *Site) ([]string, error) {
	c := site.Server(tds.V74)
	defer func() { _ = c.Close() }()
	r, err := c.Query("UPDATE ledger SET n = n SELECT CONCAT(n, '') FROM ledger ORDER BY id DELETE ledger")
	if err = cmp.Or(err, r.Err()); err != nil {
		return nil, err
	}
	return tds.Texts(r.Message.Payload, tds.V74, false)
}

func (p *program) run(steps []step) {
	defer func() { _ = p.client.Close() }()
	for _, s := range steps {
		var number int32
		switch {
		case s.send != nil:
			number, p.end = p.request(s)
		case p.site != nil:
			s.event(p)
		}
		if number == valueLost { // the node would refuse the rest of the transaction, so the program gives up
			p.end = &tds.ServerError{Number: number}
		}
		if p.end != nil {
			return
		}
		p.errors = append(p.errors, number)
	}
}

// request returns the number of the response's error, or what has ended the connection.
func (p *program) request(s step) (number int32, err error) {
	_ = p.client.Conn().SetDeadline(time.Now().Add(hangTime))
	if err := s.send(p); err != nil {
		return 0, err
	}
	if s.cancels {
		return 0, p.cancel()
	}
	r, err := p.client.Read()
	for _, t := range r.Tokens {
		if t.Kind == tds.TokenReturnValue {
			p.handle = int32(binary.LittleEndian.Uint32(t.Body[len(t.Body)-4:]))
		}
	}
	for _, e := range r.Errors() {
		if e.Class >= fatalClass {
			return 0, e
		}
		number = e.Number
	}
	return number, err
}

func (p *program) cancel() error {
	time.Sleep(cancelTime)
	err := p.client.Attention()
	for done := (tds.Done{}); err == nil && done.Status&tds.DoneAttention == 0; {
		var r tdstest.Response
		r, err = p.client.Read()
		done, _ = r.Done()
	}
	return err
}

// admitNeighbor lets another client ask for the pool's connection, which it gets unless the program keeps it.
func (p *program) admitNeighbor(logIn func(tds.Version) *tdstest.Client) {
	time.Sleep(idleTime)
	n := logIn(p.client.Version)
	p.neighbors = append(p.neighbors, n)
	_ = n.Batch("SELECT 1", 0)
	time.Sleep(idleTime)
}
