package backend

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// Key is the pool key: everything that two logins must share to use the same
// backend connection. It holds the properties that the server fixes at login and
// no reset changes. Credentials are verified separately.
type Key struct {
	User, Database, Language string
	Version                  tds.Version // the backend's version; V74 for TDS 8.0 clients
	Flags2, TypeFlags        byte
	Flags3                   byte
	PacketSize               int
	Features                 string // IDs and data of the feature extensions, sorted by ID
	AppName, HostName        string // empty if the pool does not match on them
	ProcessID                uint32 // set only for a client that calls HOST_ID()
	// OtherApps means that a connection with another AppName is acceptable if none
	// with this key's AppName can be opened.
	OtherApps bool
	// Transaction marks connections for transaction pooling, which pass between
	// clients after each request. They are pooled separately from
	// session-pooling connections, because their idle state is known but need
	// not be the login state.
	Transaction bool
	// Catalog marks connections that only the node's catalog queries use. No client has such a key.
	Catalog bool
	// Server is the server address of a connection to NeutralDatabase in a bucket
	// with failover hosts, whose databases can have different primaries. Other
	// connections go to the primary of their own database.
	Server string
	// Holder is the identity of a login without a password, and nil for a SQL login.
	// User is then only that identity's name.
	Holder *credential.Holder
}

// Login returns k without the fields that differ between drivers and
// applications. Connections with the same result have the same permissions on
// the same server.
func (k Key) Login() Key {
	// A key without Transaction, such as that of the bucket's own login, matches only itself.
	if !k.Transaction {
		return k
	}
	return Key{User: k.User, Database: k.Database, TypeFlags: k.TypeFlags & tds.LoginReadOnlyIntent, Transaction: true, Server: k.Server, Holder: k.Holder}
}

// Match selects the names in a login (application, host) that clients must have in common
// to share backend connections. A server displays these names but does not act on them.
type Match struct {
	AppName, HostName bool
	// OtherApps relaxes AppName: a backend with another application name is
	// acceptable if none can be opened with the client's.
	OtherApps bool
	NodeName  string // the host name that backends log in with if several client hosts share them
	// FirstHost makes a shared backend log in with the HostName of the client
	// that it is opened for, instead of NodeName.
	FirstHost bool
	// DetectHost means that a client that calls HOST_NAME() in transaction pooling
	// gets backends that logged in with its host name. In session pooling every
	// client does.
	DetectHost bool
	MaxPacket  int // largest packet size to request, in bytes; 0 means 8000
}

// ForSessionPooling returns m adjusted for a client that keeps its first backend. Such a client cannot
// switch backends when it calls HOST_NAME() or APP_NAME(), so it needs its own names from the start.
func (m Match) ForSessionPooling() Match {
	m.HostName, m.OtherApps = m.HostName || m.DetectHost, false
	return m
}

const (
	smallPacket = tds.DefaultPacketSize
	largePacket = 8000
)

// packetSize returns the packet size to request from a server for a client
// that requested n bytes. Drivers default to 4096 or 8000. Sizes between them
// are rounded down, so that clients can share connections.
func packetSize(n, limit int) int {
	if limit <= 0 {
		limit = largePacket
	}
	if n == 0 {
		n = smallPacket
	}
	n = min(n, limit)
	switch {
	case n >= smallPacket && n < largePacket:
		return smallPacket
	case n < tds.MinPacketSize:
		return tds.MinPacketSize
	}
	return n &^ 3 // servers round down to a multiple of four
}

// relayedFeatures are the feature extensions that are passed to the server.
// Their data is part of the key, because some change the encoding of results.
// Session recovery is added only by ForTransactionPooling and Recover.
// Enhanced routing is omitted, because the node follows redirects itself.
var relayedFeatures = []tds.FeatureID{
	tds.FeatureColumnEncryption, tds.FeatureGlobalTransactions, tds.FeatureAzureSQLSupport, tds.FeatureDataClassification,
	tds.FeatureUTF8Support, tds.FeatureJSONSupport, tds.FeatureVectorSupport,
}

// Reasons why a client gets a dedicated connection.
const (
	UnpooledIntegrated  = "integrated_security"
	UnpooledFedAuth     = "federated_authentication"
	UnpooledNewPassword = "password_change"
	UnpooledInstance    = "user_instance"
	UnpooledFile        = "attached_database_file"
	UnpooledReplication = "replication_login"
	UnpooledEnclaves    = "secure_enclaves"  // the client may use secure enclaves; see ErrEnclaves
	UnpooledRecovery    = "session_recovery" // the client resumes a session from the server's own recovery data
)

// Unpooled returns why backends for login l cannot be reused, or "" if they
// can. Such a client gets a dedicated connection, which is closed with its
// session.
func Unpooled(l *tds.Login7) (reason string) {
	_, fedAuth := l.Feature(tds.FeatureFedAuth)
	switch {
	case l.Integrated():
		return UnpooledIntegrated
	case fedAuth:
		return UnpooledFedAuth
	case l.OptionFlags3&tds.LoginChangePassword != 0 || l.NewPassword != "":
		return UnpooledNewPassword
	case l.OptionFlags3&tds.LoginUserInstance != 0:
		return UnpooledInstance
	case l.AtchDBFile != "":
		return UnpooledFile
	case l.OptionFlags2&tds.LoginUserTypeMask != 0:
		return UnpooledReplication
	}
	return ""
}

// Request returns the backend login for a client's login l, and the pool key
// of the resulting connection. Fields that only identify the client process
// are omitted or normalized.
func Request(l *tds.Login7, m Match) (tds.Login7, Key) {
	version, err := l.Version.Normalize()
	if err != nil {
		version = tds.V71
	}
	r := tds.Login7{
		Version:        version.Tokens(),
		PacketSize:     packetSize(l.PacketSize, m.MaxPacket),
		ClientProgVer:  l.ClientProgVer,
		OptionFlags1:   tds.LoginUseDB | tds.LoginSetLang | tds.LoginInitDBFatal | tds.LoginDumpLoadOff,
		OptionFlags2:   l.OptionFlags2&^tds.LoginIntegratedSecurity | tds.LoginLanguageFatal,
		TypeFlags:      l.TypeFlags,
		OptionFlags3:   l.OptionFlags3 & (tds.LoginYukonXML | tds.LoginUnknownCollation),
		ClientTimeZone: l.ClientTimeZone,
		ClientLCID:     l.ClientLCID,
		UserName:       l.UserName,
		Password:       l.Password,
		ServerName:     l.ServerName,
		CltIntName:     l.CltIntName,
		Language:       l.Language,
		Database:       l.Database,
		AppName:        "Sluice",
		HostName:       m.NodeName,
	}
	for _, id := range relayedFeatures {
		if data, ok := l.Feature(id); ok && version.AtLeast(tds.V74) {
			r.Features = append(r.Features, tds.Feature{ID: id, Data: data})
		}
	}
	k := Key{
		User: l.UserName, Database: l.Database, Language: l.Language, Version: r.Version,
		Flags2: r.OptionFlags2, TypeFlags: r.TypeFlags, Flags3: r.OptionFlags3,
		PacketSize: r.PacketSize, Features: featureKey(withoutEnclaves(r.Features)),
	}
	if m.AppName {
		r.AppName = l.AppName
		k.AppName = l.AppName
		k.OtherApps = m.OtherApps
	}
	switch {
	case m.HostName:
		r.HostName, k.HostName = l.HostName, l.HostName
	case m.FirstHost && l.HostName != "":
		r.HostName = l.HostName
	}
	return r, k
}

// ForTransactionPooling adapts the results of Request for transaction pooling.
// It requests session recovery (MS-TDS 2.2.6.4), so that the server reports
// state that a request leaves. The server's acknowledgment is not passed to
// clients.
func ForTransactionPooling(r *tds.Login7, k *Key) {
	k.Transaction = true
	if _, there := r.Feature(tds.FeatureSessionRecovery); !there && r.Version.AtLeast(tds.V74) {
		r.Features = append(slices.Clone(r.Features), tds.Feature{ID: tds.FeatureSessionRecovery})
	}
}

// Recover adds session recovery to the login and key that Request returned. It is for a connection
// whose recovery data is relayed to the client. Such connections need their own pool key, because a
// driver disconnects if it gets recovery data that it did not request.
func Recover(r *tds.Login7, k *Key) {
	r.Features = append(slices.Clone(r.Features), tds.Feature{ID: tds.FeatureSessionRecovery})
	k.Features += featureKey(r.Features[len(r.Features)-1:])
}

// negotiated returns Answer.Negotiated: the request and the acknowledgment of each relayed feature
// that is in effect. A server skips a feature that it does not support (MS-TDS 2.2.6.4).
func negotiated(l *tds.Login7, a *Answer) string {
	var requests, acks []tds.Feature
	for _, f := range a.Features {
		if slices.Contains(relayedFeatures, f.ID) {
			data, _ := l.Feature(f.ID)
			requests, acks = append(requests, tds.Feature{ID: f.ID, Data: data}), append(acks, f)
		}
	}
	const separator = "\xff" // no feature has this ID
	return featureKey(withoutEnclaves(requests)) + separator + featureKey(acks)
}

func featureKey(fs []tds.Feature) string {
	fs = slices.Clone(fs)
	slices.SortFunc(fs, func(a, b tds.Feature) int { return int(a.ID) - int(b.ID) })
	var b strings.Builder
	for _, f := range fs {
		b.WriteByte(byte(f.ID))
		b.WriteByte(byte(len(f.Data) >> 8))
		b.WriteByte(byte(len(f.Data)))
		b.Write(f.Data)
	}
	return b.String()
}
