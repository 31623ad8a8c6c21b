package serversession

import (
	"encoding/binary"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// A client and a connection with the same pool key can still differ in their default database or
// language. The key holds only what a login asks for, and ALTER LOGIN may have changed the defaults
// between the two logins.
//
// Settings are always stored as differences from the owner's login response. So if the owner got
// English and the connection got German, the session looks as if every reset ran SET LANGUAGE
// German.

// Protocol is the part of a login response that determines how messages are encoded. No statement
// changes it.
type Protocol struct {
	packetSize [2]byte
	encoding   byte // the minor TDS version, followed by featureBits bits
}

// featureBits is the number of low bits in Protocol.encoding that stand for features. Upgrades pass that byte between
// processes, so this number and the order of the features are a released format. The byte is full: another feature needs
// a new field, and a new version of the format of passed clients.
const featureBits = 5

// ProtocolOf returns the Protocol of a login response.
func ProtocolOf(a *backend.Answer) (p Protocol) {
	features := [featureBits]tds.FeatureID{tds.FeatureColumnEncryption, tds.FeatureDataClassification, tds.FeatureUTF8Support, tds.FeatureJSONSupport, tds.FeatureVectorSupport}
	binary.BigEndian.PutUint16(p.packetSize[:], uint16(a.PacketSize))
	p.encoding = byte(a.Ack.Version.Tokens()>>24) << featureBits
	for _, f := range a.Features {
		if i := slices.Index(features[:], f.ID); i >= 0 {
			p.encoding |= 1 << i
		}
	}
	return p
}

// Serves reports whether a connection with protocol p can serve a client. Its packets may be smaller than the
// client's: requests are split again, and a server need not fill its packets (MS-TDS 2.2.3.1.3).
func (p Protocol) Serves(client Protocol) bool {
	return p.encoding == client.encoding && binary.BigEndian.Uint16(p.packetSize[:]) <= binary.BigEndian.Uint16(client.packetSize[:])
}

// compareDefaults returns the options whose defaults differ between the connection and its owner.
func (s *Session) compareDefaults() (foreign statement.Options) {
	differ := func(a, b string) bool { return a != b && a != "" && b != "" }
	answer, base := s.conn.Answer, &s.owner.Login.Base
	if s.neutral || differ(answer.Database, base.Database()) {
		foreign |= 1 << statement.Database
	}
	if differ(answer.Language, base.Language()) {
		foreign |= 1 << statement.Language
	}
	return foreign
}

// Foreign reports whether the connection logged in with a different database or language than its
// owner did. A reset brings back the connection's defaults. So the node must send the reset
// separately, and restore the owner's defaults before the request runs.
func (s *Session) Foreign() bool { return s.differingDefaults != 0 }

// Home returns the database of the connection's login, or "" if that is the owner's default.
func (s *Session) Home() string {
	switch {
	case s.neutral:
		return backend.NeutralDatabase
	case s.differingDefaults.Has(statement.Database):
		return s.conn.Answer.Database
	}
	return ""
}

// withDefaults returns settings with the database and language of the connection's login.
func (s *Session) withDefaults(settings statement.Settings) statement.Settings {
	if s.differingDefaults.Has(statement.Language) {
		settings = settings.WithLanguage(s.conn.Answer.Language)
	}
	return settings.WithDatabase(s.Home())
}

// WrongAfterReset returns the options that might differ from the current client's defaults after a reset.
func (s *Session) WrongAfterReset() statement.Options {
	if s.keepsDatabase() {
		return s.differingDefaults | 1<<statement.Database
	}
	return s.differingDefaults
}

// keepsDatabase reports whether a reset may not undo a USE, as on Babelfish.
func (s *Session) keepsDatabase() bool {
	return s.owner.Login.Traits.Keeps && (s.settings.Database() != "" || (s.differingDefaults | s.settings.Unknown()).Has(statement.Database))
}

// settingsAfterReset returns the settings that a reset would leave.
func (s *Session) settingsAfterReset() statement.Settings {
	left := s.withDefaults(s.settings.LeftByReset())
	if s.keepsDatabase() {
		return left.Forget(1 << statement.Database)
	}
	return left
}

// lacksLanguage reports whether the node must set the wanted language on a connection whose default
// language differs from its owner's. That is so if a reset is due, or if the session's language is
// wrong or unknown.
func (s *Session) lacksLanguage(want *statement.Settings) bool {
	return s.differingDefaults.Has(statement.Language) && !want.Unknown().Has(statement.Language) &&
		(s.needsReset || s.settings.Unknown().Has(statement.Language) || s.settings.Language() != want.Language())
}
