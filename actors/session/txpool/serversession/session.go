// Package serversession tracks the SQL Server session behind a shared connection, and sends the
// node's own requests on it: resets, setup batches and queries.
//
// A session is always reset when it passes from one client to another, and no analysis of SQL text
// takes part in that decision. Claim makes the reset due, the next message carries the reset bit,
// and only the server's acknowledgement completes it.
//
// A Session has the state and does no I/O. A Link runs requests for one owner over a Wire.
package serversession

import (
	"syscall"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/forecast"
	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Login describes the initial state of the sessions that a client's login opens.
type Login struct {
	Format   response.Format
	Traits   backend.Traits     // the server's behavior
	Recovers bool               // the server reports session state changes (session recovery)
	Mapped   bool               // the server gets a configured login instead of the client's
	Tool     bool               // the application is a known administration or monitoring tool
	Base     statement.Settings // the settings of a new session, as far as they are known
}

// Owner is the client that uses a session.
type Owner struct {
	ID uint64
	// User is the number of resets that the client has asked for. A driver's pool sends a reset
	// each time it reuses a connection, so a new number means a new owner, even with the same ID.
	User     uint32
	Database string // the database of the client's login
	Login    *Login
	Values   *lastvalues.Client
}

// Session is what the node knows about one SQL Server session. Only the current holder of the
// connection may use it. Call Claim before any other method, except those of backend.SessionState.
type Session struct {
	Prepared *prepared.Cache
	Values   lastvalues.Backend
	Reports  serverstate.Tracker
	Recovery statement.Recovery
	Open     Transaction
	Tables   Tables
	Wire     packets.Conn    // the packet buffers, used by the connection's holder
	Raw      syscall.RawConn // the connection's socket; nil until it is first attached
	Assumed  query.Assumer   // answers the node's queries in observe mode; otherwise nil

	ReadBackPause ReadBackPause
	// CheckedAtRefusal is the bucket's count of refused resets when this session last got a separate reset because of one.
	CheckedAtRefusal uint32
	// HiddenInserts is the owner's count of inserts into tables with hidden defaults, as of its last one on this session.
	HiddenInserts uint32

	conn              *backend.Conn
	owner             Owner
	settings          statement.Settings // the settings after the last response, ignoring any pending reset
	differingDefaults statement.Options  // options whose defaults differ between connection and owner
	needsReset        bool               // the next message must carry the reset bit
	needsCleaning     bool               // the bucket must run backend.Conn.Clean when it gets the connection
	neutral           bool               // the connection logged in to a database other than its owner's
	missedBegunReport bool               // a setup batch did not confirm its BEGIN; see AcceptsSpares
	pendingLevel      uint8              // an isolation level that is still to be set on the server; 0: none
	spare             deferred.Spare     // a transaction begun in advance; see spare.go
	ahead             setupAhead         // the setup sent in advance; valid while conn.Session.Unread is set
	checkout          checkout
	forecast          *forecast.Member
	sendBuffer        [1024]byte // holds the packets of the node's queries, unless they are longer
}

// Of returns the session of a connection, and creates it on first use. If forecasts is nil, no reset is sent in advance.
func Of(c *backend.Conn, statements *prepared.Store, forecasts *forecast.Pools) *Session {
	s, ok := c.Session.State.(*Session)
	if !ok {
		s = &Session{conn: c, Prepared: statements.NewCache(), Reports: serverstate.NewTracker(c.Answer.Features)}
		s.forecast = forecasts.Join(bucket.AlikeKey(c))
		c.Session.State = s
		c.OnClose(s.close)
	}
	return s
}

// close may run on any goroutine.
func (s *Session) close() {
	s.Prepared.Close()
	s.forecast.Leave()
}

// Claim makes a client the owner, and requires a reset if another owner has used the session. want
// holds the settings that the client's request needs.
func (s *Session) Claim(o Owner, want *statement.Settings) {
	c := s.conn
	resumed := c.Session.Owner == o.ID && s.owner.User == o.User
	s.pendingLevel = 0 // Plan restores the level with the other settings
	s.owner, s.checkout = o, checkout{resumed: resumed}
	s.forecast.Withdraw()
	if resumed {
		return
	}
	s.HiddenInserts = 0
	if s.Foreign() && !s.neutral { // the differing options were relative to the last owner's defaults
		s.settings = s.settings.Forget(s.differingDefaults)
	}
	s.neutral = c.Key.Database != o.Database
	s.differingDefaults = s.compareDefaults()
	if c.Session.Owner != 0 {
		s.RequireReset()
	} else {
		s.settings = s.withDefaults(s.settings)
	}
	if c.Session.Owner != o.ID {
		s.checkout = checkout{handoff: true, wanted: want.Fingerprint()}
	}
	c.Session.Owner = o.ID
	o.Values.TakeOver(&s.Values)
}

// SetUser updates Owner.User when the client's own reset is sent to this session.
func (s *Session) SetUser(user uint32) { s.owner.User = user }

// Neutral reports whether the connection has logged in to backend.NeutralDatabase instead of its
// owner's database.
func (s *Session) Neutral() bool { return s.neutral }

// Routed reports whether the connection logged in to the neutral database on one of several servers.
func (s *Session) Routed() bool { return s.conn.Key.Server != "" }

// Has reports whether the session has exactly these settings, with no reset due.
func (s *Session) Has(settings *statement.Settings) bool {
	return !s.needsReset && s.settings == *settings
}

// Settings returns the settings as of the last response.
func (s *Session) Settings() statement.Settings { return s.settings }

// SetSettings records the settings that a request has left. A level that OweLevel has recorded is not among them, because
// the server does not have it yet. The next owner would inherit the real one, which a reset keeps.
func (s *Session) SetSettings(settings statement.Settings) {
	if s.pendingLevel != 0 {
		settings = settings.Adopt(s.settings, 1<<statement.Isolation)
	}
	s.settings = settings
}

// NeedsReset reports whether the next message must carry the reset bit.
func (s *Session) NeedsReset() bool { return s.needsReset }

// RequireReset makes the next message carry the reset bit.
func (s *Session) RequireReset() {
	s.needsReset = true
	s.Tables = Tables{}
	s.Values.ResetDue()
	s.Prepared.Forget()
}

// RequireCleaning makes the bucket clean the session before another client gets it. That clears
// state which a reset alone may keep.
func (s *Session) RequireCleaning() { s.needsCleaning = true }

// RequireClosing records that the session has state which no cleaning clears.
func (s *Session) RequireClosing() { s.conn.Kept = true }

// NeedsClosing reports whether the session has state that no cleaning clears.
func (s *Session) NeedsClosing() bool { return s.conn.Kept }

// Key returns the pool key with which the connection has logged in.
func (s *Session) Key() *backend.Key { return &s.conn.Key }

// ResetAcknowledged records that the server has reset the session.
func (s *Session) ResetAcknowledged() {
	s.needsReset, s.settings = false, s.settingsAfterReset()
	s.Tables = Tables{}
	s.owner.Values.BackendReset(&s.Values)
}

// IsResetAck reports whether a token acknowledges a reset.
func IsResetAck(t tds.Token, body []byte) bool {
	return t == tds.TokenEnvChange && len(body) > 0 && tds.EnvType(body[0]) == tds.EnvResetConnection
}

// Report records a token if it describes the session. After a reset, the server reports changes
// relative to the login's state.
func (s *Session) Report(t tds.Token, body []byte) error {
	if IsResetAck(t, body) {
		s.Recovery.Reset()
		s.Reports.Reset()
	}
	if t != tds.TokenSessionState {
		return nil
	}
	state, err := tds.DecodeSessionState(body)
	if err != nil {
		return err
	}
	s.Recovery.Apply(state)
	s.Reports.Report(state)
	return nil
}

// Detach prepares the connection for its return to the bucket. It records the session's database
// and spare transaction where the bucket can read them.
//
// The caller proposes how to release the connection. Detach returns that proposal, unless the
// session must be cleaned (bucket.Used) or closed (bucket.Broken).
func (s *Session) Detach(how bucket.GiveBack) bucket.GiveBack {
	shared := &s.conn.Session
	shared.Transaction = s.spare.Descriptor
	if s.needsCleaning && s.conn.ResetMayKeepAnything(s.owner.Login.Traits) {
		s.conn.Kept = true
	}
	switch {
	case how == bucket.Used && s.Recovery.Off():
		return bucket.Broken // a reset would not restore the login state
	case how != bucket.Known:
		return how
	case s.needsCleaning:
		return bucket.Used
	}
	switch in := s.settings.Database(); {
	case s.settings.Unknown().Has(statement.Database), s.Home() != "" && s.needsReset:
		shared.SetDatabase(backend.AnyDatabase)
	case s.Home() != "" && in == "":
		shared.SetDatabase(s.owner.Login.Base.Database())
	default:
		shared.SetDatabase(in)
	}
	return how
}

// Resetting implements backend.SessionState.
func (s *Session) Resetting() { s.Prepared.Forget() }

// Cleaned implements backend.SessionState.
func (s *Session) Cleaned() {
	s.needsReset = false
	s.needsCleaning = false
	s.settings = statement.Settings{}
	s.spare = deferred.Spare{}
	s.Tables = Tables{}
	s.owner, s.differingDefaults = Owner{}, 0
	s.Values.Cleaned()
	s.takeAhead(false)
	s.forecast.Withdraw()
	s.Recovery.Reset()
	s.Reports.Clear()
}
