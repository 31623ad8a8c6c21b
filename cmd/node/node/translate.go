package node

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// This file translates the configuration into the actors' own types, because they do not import
// configs.

// BackendTarget returns the connection settings for a bucket's server.
func BackendTarget(c *configs.Config, b configs.EffectiveBucket) (*backend.Target, error) {
	t := &backend.Target{
		Bucket: b.ID, Address: b.Addr(), FailoverAddresses: b.FailoverHosts, KeepAlive: c.Proxy.ClientKeepAlive,
		ConnectTimeout: b.ConnectionTimeout, CleanTimeout: c.Pool.CleanTimeout, ServerKeepAlive: c.Pool.ServerKeepAlive,
		ShareDatabases:    c.Pool.ShareDatabases,
		DeadServerTimeout: c.Pool.DeadServerTimeout,
		SkipResetCheck:    !c.Pool.ResetCheck,
		LoopMark:          loopMark(c),
	}
	if c.Pool.Enclaves {
		t.Enclaves = new(backend.Enclaves)
	}
	name := b.BackendTLS.ServerName
	if name == b.Host {
		name = "" // use the dialed host's name, which a redirect can change
	}
	if net.ParseIP(b.Host) != nil {
		t.ServerName = name // Azure SQL needs the server's name even if it is dialed by IP address
	}
	switch b.BackendTLS.Mode {
	case configs.BackendTLSOff:
		return t, nil
	case configs.BackendTLSLogin:
		t.Encryption = backend.EncryptLogin
	case configs.BackendTLSStrict:
		t.Encryption = backend.EncryptStrict
	default:
		t.Encryption = backend.EncryptFull
	}
	t.TLS = &tls.Config{MinVersion: b.BackendTLS.MinTLSVersion(), ServerName: name, InsecureSkipVerify: !b.BackendTLS.Mode.Verifies()}
	if b.BackendTLS.CAFile != "" {
		pool, err := c.CertPool(b.BackendTLS.CAFile)
		if err != nil {
			return nil, fmt.Errorf("bucket %s: backend_tls.ca_file: %w", b.ID, err)
		}
		t.TLS.RootCAs = pool
	}
	t.RSAKeyExchange, t.SHA1 = b.BackendTLS.AllowRSAKeyExchange, b.BackendTLS.AllowSHA1
	if t.SHA1 {
		if err := acceptSHA1(); err != nil {
			return nil, fmt.Errorf("bucket %s: backend_tls.allow_sha1: %w", b.ID, err)
		}
	}
	return t, nil
}

// acceptSHA1 makes crypto/tls accept SHA-1 signatures. The only switch for that applies to the
// whole process from then on.
func acceptSHA1() error {
	const name, on = "GODEBUG", "tlssha1=1"
	was := os.Getenv(name)
	if strings.Contains(was, on) {
		return nil
	}
	return os.Setenv(name, strings.TrimPrefix(was+","+on, ","))
}

// passwordTrust is how long a disabled login or a former password can still log in.
const passwordTrust = 5 * time.Second

func settings(c *configs.Config, b configs.EffectiveBucket) bucket.Settings {
	return bucket.Settings{
		Limit: b.MaxConnections, MinIdle: b.MinIdle, MaxIdleTime: b.MaxIdleTime, MaxLifetime: b.MaxLifetime,
		CheckEvery: c.Proxy.HealthCheckInterval, MaxParallelLogins: c.Pool.MaxParallelLogins, LoginRate: b.LoginRate, Reserve: b.ReserveConnections, RefuseEarly: c.Proxy.RefuseEarly, FailedLogins: c.Clients.FailedLogins, ReverifyAfter: c.Auth.ReverifyAfter,
		BackgroundSlot: c.Inspects(b), TrustPasswordFor: passwordTrust,
	}
}

func queueSettings(b configs.EffectiveBucket) bucket.QueueSettings {
	return bucket.QueueSettings{Timeout: b.QueueTimeout, LoginWait: b.LoginWait, MaxSize: b.MaxQueueSize}
}

func backendMatch(c *configs.Config) backend.Match {
	names := c.Pool.MatchAppName
	return backend.Match{
		AppName: names == nil || *names, OtherApps: names == nil, HostName: c.Pool.MatchHostName,
		FirstHost: c.Proxy.AddressAsHost, DetectHost: c.DetectsHostName(),
		NodeName: c.Proxy.InstanceID, MaxPacket: c.Proxy.PacketSizeLimit,
	}
}

// minIdleLogin returns the login with which a bucket opens its min_idle connections. It returns nil if
// min_idle is 0 or the bucket has no credentials. The login's options are only a first guess: once a
// client logs in with the same credentials, the bucket copies that client's options.
func minIdleLogin(b configs.EffectiveBucket, keytab *credential.Holder) *tds.Login7 {
	if !b.HasLogin() || b.MinIdle == 0 {
		return nil
	}
	l := bucketLogin(b, keytab)
	l.Database = firstDatabase(b)
	return l
}

// bucketLogin returns a login with the bucket's credentials. keytab is nil if the bucket uses
// a password.
func bucketLogin(b configs.EffectiveBucket, keytab *credential.Holder) *tds.Login7 {
	if keytab != nil {
		b.Username = keytab.String()
	}
	return &tds.Login7{
		Version: tds.V74, UserName: b.Username, Password: b.Password.Reveal(), AppName: "Sluice", ServerName: b.Host,
		OptionFlags2: tds.LoginODBC,
	}
}

// encryptionOffer returns the encryption that is offered to TDS 7.x clients.
func encryptionOffer(m configs.TLSMode) tds.Offer {
	switch m {
	case configs.TLSOff:
		return tds.OfferNone
	case configs.TLSOn:
		return tds.OfferFull
	case configs.TLSRequired:
		return tds.OfferRequired
	}
	return tds.OfferOptional
}

func errorStyle(c *configs.Config) refusal.Style {
	if c.Errors.Style == configs.ErrorStyleDrivers {
		return refusal.StyleDrivers
	}
	return refusal.StyleSluice
}

// loginMapping converts auth.users for the sessions. It stores digests in place of the clients' passwords.
func loginMapping(c *configs.Config, creds *session.Credentials, k *keytabs.Set) session.Mapping {
	m := session.Mapping{On: c.Auth.Mode == configs.AuthMapped, Accounts: map[string]session.Account{}}
	for _, u := range c.Auth.Users {
		name := strings.ToLower(u.User)
		a := session.Account{
			Password:    creds.Digest("", name, u.Password.Reveal()),
			BackendUser: u.BackendUser, BackendPassword: u.BackendPassword.Reveal(), Buckets: u.Buckets,
			Certificate: u.Certificate, NoPassword: u.Password == "",
			Principal: u.Principal, Group: u.Group, BackendHolder: k.Backend(u),
		}
		if u.Principal != "" || u.Group != "" {
			m.Identities = append(m.Identities, a)
		} else {
			m.Accounts[name] = a
		}
	}
	return m
}

// preloginVersion is SQL Server 2022, the version that PRELOGIN responses report. They are sent
// before the client is routed to a server.
var preloginVersion = tds.ProductVersion{Major: 16, Build: 1000}
