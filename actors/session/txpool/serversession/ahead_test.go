package serversession

import (
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/forecast"
	"sluice.internal/sluice.git/analysis/statement"
)

// serve gives the session to a new client, and releases it while a request waits.
func (r *rig) serve(id uint64, settings statement.Settings) {
	r.t.Helper()
	r.claim(id, 0, settings)
	r.must(r.restore(settings, false))
	r.must(r.SendAhead(Departure{Settings: &settings, Begins: func(*statement.Settings) bool { return true }}))
}

// leaveStrictInPoolOfPlainClients returns a session that a serializable client has left, and that is being set up for
// the pool's usual client. reply is the server's response to that setup.
func leaveStrictInPoolOfPlainClients(t *testing.T, reply []byte) *rig {
	t.Helper()
	r := newRig(t, "app1")
	other := r.forecasts.Join(bucket.AlikeKey(r.Session.conn))
	for range 5 {
		other.Offer(&forecast.Setup{Begins: true}, true)
		other.Withdraw()
	}
	r.claim(1, 0, strict)
	r.must(r.restore(strict, false))
	r.replies, r.receivedBatches = [][]byte{reply}, nil
	r.must(r.SendAhead(Departure{Settings: &strict, Begins: func(*statement.Settings) bool { return false }, Idle: true}))
	r.expect("reset: " + setReadCommitted + "\nBEGIN TRANSACTION")
	return r
}

const setReadCommitted = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"

func TestSetupAheadIsThatOfThePoolsUsualClient(t *testing.T) {
	r := leaveStrictInPoolOfPlainClients(t, began)
	if got := r.Session.conn.Session.Print; got != Print(&plain, true) {
		t.Errorf("the bucket sees the fingerprint %d", got)
	}
	r.claim(2, 0, plain)
	r.must(r.ReadAhead(&plain))
	if !r.Session.Has(&plain) || !r.Session.Spare().Exists() {
		t.Errorf("the session has %+v, and the transaction %+v", r.Session.Settings(), r.Session.Spare())
	}
}

// A reset keeps the isolation level, so after an unused or failed setup the node must assume neither level.
func TestLevelIsSetAgainUnlessTheSetupAheadIsUsed(t *testing.T) {
	for name, tt := range map[string]struct {
		reply []byte
		id    uint64
		want  statement.Settings
		sql   string
	}{
		"the setup fails":         {refusal(8645), 2, plain, setReadCommitted},
		"the last client returns": {began, 1, strict, setSerializable},
		"another strict client":   {began, 2, strict, setSerializable},
	} {
		r := leaveStrictInPoolOfPlainClients(t, tt.reply)
		r.claim(tt.id, 0, tt.want)
		r.must(r.ReadAhead(&tt.want))
		if sql := r.Session.Plan(&tt.want, 0); sql != tt.sql || !r.Session.NeedsReset() {
			t.Errorf("%s: %q; reset due: %t", name, sql, r.Session.NeedsReset())
		}
	}
}
