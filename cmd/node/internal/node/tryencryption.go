package node

import (
	"cmp"
	"context"
	"errors"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// ForcesEncryption reports whether a bucket's server encrypts clients that do not request it. It is false if the server
// gives no answer. tried and failure are the results of TryServer.
//
// A node that requests encryption gets the same response from every server. So this opens another connection, which
// offers to encrypt only the login, as an old driver does (MS-TDS 2.2.6.5). It sends no login.
func ForcesEncryption(ctx context.Context, c *configs.Config, b configs.EffectiveBucket, tried Trial, failure error) bool {
	if failedAt(failure, backend.StageConnect) || errors.Is(failure, backend.ErrConnectTimeout) || errors.Is(failure, context.DeadlineExceeded) {
		return false // do not wait for this server twice
	}
	acceptsStrict := b.BackendTLS.Mode == configs.BackendTLSStrict && failure == nil
	b.BackendTLS.Mode = configs.BackendTLSLogin
	t, err := newBackendTarget(c, b)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, b.ConnectionTimeout)
	defer cancel()
	w, err := backend.Open(ctx, t, cmp.Or(tried.Address, t.Address), false)
	if err != nil {
		return acceptsStrict && failedAt(err, backend.StagePreLogin) && ctx.Err() == nil // the server accepts only TDS 8.0
	}
	defer w.Close()
	return w.PreLogin.Encryption == tds.EncryptRequired || w.PreLogin.Encryption == tds.EncryptOn
}

func failedAt(err error, stage backend.Stage) bool {
	e, ok := errors.AsType[*backend.DialError](err)
	return ok && e.Stage == stage
}
