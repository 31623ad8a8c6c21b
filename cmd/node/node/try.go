package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// MaxTriedDatabases is how many of a bucket's databases TryServer logs in to.
const MaxTriedDatabases = 100

// Trial is the result of TryServer.
type Trial struct {
	Address  string // address of the server that responded
	LoggedIn bool
	// Unreachable has an error for each of the bucket's other servers that did not answer.
	Unreachable []error
	// ResetFailure is why the server failed the reset check. The check runs only if
	// the bucket has credentials.
	ResetFailure string
	MajorVersion byte           // 0 if unknown
	Expiry       backend.Expiry // the earliest in the validated chains of all servers
	// ForcesEncryption is tested only if tls.mode lets clients leave their requests unencrypted.
	ForcesEncryption bool
	// RDS means that a login reached Amazon RDS. LacksDefinitions is tested only there, and means
	// that the login lacks VIEW DEFINITION in one of the bucket's databases.
	RDS, LacksDefinitions bool
	// InspectionFailure is why inspect_transactions would be inactive. It is tested only if that setting is on.
	InspectionFailure error
	// Unreadable has the modules that would pin their callers. HiddenDatabases are those whose definitions the login
	// may not read.
	Unreadable      []storedcode.UnreadableModule
	HiddenDatabases []string

	server serverIdentity
}

// TryServer connects to each of a bucket's servers. If the bucket has credentials, it also logs in
// to its first databases as a node does, and runs the reset check. keytab is the bucket's Kerberos
// credential, or nil.
func TryServer(ctx context.Context, c *configs.Config, b configs.EffectiveBucket, keytab *credential.Holder) (tried Trial, err error) {
	t, err := BackendTarget(c, b)
	if err != nil {
		return tried, err
	}
	t.Expiries = new(backend.Expiries)
	defer func() { tried.Expiry = t.Expiries.First(t.Addresses()) }()
	if c.TLS.Mode == configs.TLSOff || c.TLS.Mode == configs.TLSOptional {
		t.Forcing = new(backend.Forcing)
		defer func() {
			forced, _ := t.Forcing.Result(t.Addresses()...)
			tried.ForcesEncryption = forced || errors.Is(err, backend.ErrMustEncrypt)
		}()
	}
	hasLogin := b.Username != "" && b.Password != "" || keytab != nil
	if !hasLogin || len(t.FailoverAddresses) > 0 {
		if tried, err = probeServers(ctx, t, b); err != nil || !hasLogin {
			return tried, err
		}
	}
	databases := b.Databases[:min(len(b.Databases), MaxTriedDatabases)]
	if len(databases) == 0 {
		databases = []string{""}
	}
	t.Servers, t.Learnt = backend.NewServers(nil), new(backend.Learnt)
	for i, database := range databases {
		l := bucketLogin(b, keytab)
		l.Database = database
		login, key := backend.Request(l, backendMatch(c))
		key.Holder = keytab
		conn, err := backend.Dial(ctx, t, &login, key)
		if err != nil {
			if database != "" {
				err = fmt.Errorf("database %s: %w", database, err)
			}
			return tried, err
		}
		if i == 0 {
			name := ""
			if infos := conn.Answer.Infos; len(infos) > 0 {
				name = infos[0].Server
			}
			tried.server = identify(conn.Net.RemoteAddr(), name)
			tried.MajorVersion = conn.Answer.Ack.ProgVersion[0]
		}
		if i == 0 || tried.RDS {
			tried.detectRDS(ctx, b, conn)
		}
		if i == 0 && c.Inspects(b) {
			tried.InspectionFailure = tryInspection(ctx, b, conn)
		}
		if c.Pool.Procedures == configs.ProceduresRead {
			tried.listUnreadable(ctx, c, b, conn)
		}
		tried.ResetFailure = cmp.Or(tried.ResetFailure, conn.ResetCheck.Failure)
		conn.Close()
	}
	tried.Address, tried.LoggedIn = t.Current(), true
	return tried, nil
}

// probeServers opens a connection to each server without logging in. It fails only if none answers.
func probeServers(ctx context.Context, t *backend.Target, b configs.EffectiveBucket) (tried Trial, err error) {
	search := t.Search(bucketLogin(b, nil))
	for at := search.Next(); at != nil; at = search.Next() {
		ctx, cancel := context.WithTimeout(ctx, b.ConnectionTimeout)
		w, err := backend.Open(ctx, at, at.Address, false)
		cancel()
		if err != nil {
			search.Failed(at, err)
			tried.Unreachable = append(tried.Unreachable, fmt.Errorf("%s: %w", at.Address, err))
			continue
		}
		if tried.Address == "" {
			tried.Address, tried.server = at.Address, identify(w.RemoteAddr(), "")
			tried.MajorVersion = w.PreLogin.Version.Major
		}
		w.Close()
	}
	if tried.Address == "" {
		return Trial{}, search.Err()
	}
	return tried, nil
}
