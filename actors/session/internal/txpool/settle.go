package txpool

import (
	"errors"
	"hash/crc32"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
)

// An idle client outside a transaction keeps its connection only for state that exists. State
// that is merely uncertain is settled by probe queries, before the client gets the end of the
// response that leaves it outside a transaction.

// unsettled reports whether probes could free the client now.
func (p *Pool) unsettled(r *request) bool {
	found := &r.response.found
	if p.values.IsReader() && (found.Failed || found.Raised || found.Rows > query.MaxRows) {
		return false // a probe would destroy an @@ERROR or @@ROWCOUNT that cannot be restored
	}
	return p.stateUnsettled()
}

func (p *Pool) stateUnsettled() bool {
	return p.state.Readable() && (p.learned.unanswered == 0 || p.learned.unanswered != questionOf(&p.state))
}

// questionOf identifies what a read-back would ask. It is never 0.
func questionOf(s *statement.State) uint32 {
	return max(crc32.ChecksumIEEE([]byte(s.ContextQuestion()+s.NarrowQuestion())), 1)
}

// settle runs the probes. No transaction is open.
func (p *Pool) settle(r *request) (err error) {
	if !p.unsettled(r) {
		return nil
	}
	err = p.readBack(r.prober())
	r.run.lesson.Learn(p.state.Settings, p.settings.readBacks.get())
	p.adoptSettings(r, p.session(), p.state.Settings, time.Now())
	return err
}

func (p *Pool) readBack(server query.Prober) error {
	if p.values.IsReader() { // the probes overwrite @@ROWCOUNT, which this client may read next
		if err := p.values.SaveRowCount(&p.session().values, server); err != nil {
			return err
		}
	}
	err := server.ReadBack(&p.state, &p.settings.narrowReadBack)
	// Under FMTONLY and its like a probe returns nothing. Other failures would repeat.
	if err != nil && !errors.Is(err, query.ErrCancelled) && p.state.Settings.Executes() {
		p.learned.unanswered = questionOf(&p.state)
	}
	return err
}
