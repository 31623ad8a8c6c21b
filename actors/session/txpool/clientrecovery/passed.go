package clientrecovery

import (
	"bytes"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/passed"
)

// Export returns the state for another process of the node. s may be nil.
func (s *Session) Export() *passed.Recovery {
	if s == nil {
		return nil
	}
	p := &passed.Recovery{
		Key: bytes.Clone(s.key[:]), Sequence: s.seq, PendingReset: uint8(s.pendingReset),
		Unrecoverable: s.unrecoverable, Recovered: s.recovered, Resend: s.resend,
	}
	if s.sentSettings != nil {
		p.Sent = s.sentSettings.Export()
	}
	return p
}

// Import is the reverse of Export. keys are the login's keys in this process, or nil if they are not known.
func Import(p *passed.Recovery, keys recovery.Bound) (*Session, error) {
	if p == nil {
		return nil, nil
	}
	var sent statement.Settings
	if len(p.Key) != len(recovery.Key{}) || driver.PendingReset(p.PendingReset) > driver.PendingUnseen || sent.Import(&p.Sent) != nil {
		return nil, passed.NotUnderstood("session recovery")
	}
	s := &Session{
		key: recovery.Key(p.Key), seq: p.Sequence, pendingReset: driver.PendingReset(p.PendingReset),
		unrecoverable: p.Unrecoverable, recovered: p.Recovered, resend: p.Resend,
	}
	s.record(&sent)
	if keys != nil && keys[0] != s.key {
		s.Rekey(keys)
	}
	return s, nil
}
