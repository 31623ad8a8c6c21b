package txpool

import (
	"cmp"
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/internal/roundtrip"
)

var errNoMessage = errors.New("the server reported a failure without a message")

// reportFailure logs and counts a query of the node if it has failed. err is that of the connection.
func (p *Pool) reportFailure(why roundtrip.Purpose, result *query.Result, err error) {
	switch {
	case result.Error != nil:
		err = result.Error
	case errors.Is(err, query.ErrCancelled), err != nil && p.conn.Closed():
		return // the client has caused it
	case err != nil:
	case result.Failed:
		err = errNoMessage
	default:
		return
	}
	database := cmp.Or(p.state.Settings.Database(), p.conn.Pass.CurrentDatabase())
	p.conn.Bucket().Metrics.Failures.Report(roundtrip.Failure{Purpose: why, Database: database, User: p.login.key.User, Err: err})
}
