package login

import (
	"context"
	"crypto/tls"
	"slices"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Authenticate offers the login to each authenticator until one handles it, and returns nil if none
// does. After a success, h.Login has the identity's name and no secret.
func (h *Hello) Authenticate(all []credential.Authenticator, deadline time.Time, to func() (credential.Destination, error)) (*credential.Login, error) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	_ = h.Conn.SetDeadline(deadline)
	defer func() { _ = h.Conn.SetDeadline(time.Time{}) }()
	c := &credential.Client{Login: h.Login, Conn: h.Conn, Destination: to}
	if secure, ok := h.Conn.(*tls.Conn); ok && h.Encrypted {
		c.TLS = new(secure.ConnectionState())
	}
	for _, a := range all {
		l, err := a.Authenticate(ctx, c)
		switch {
		case err != nil:
			return nil, err
		case l == nil:
			continue
		case credential.Expired(l.Credential, time.Now()):
			return nil, &credential.Error{Kind: credential.Outdated, Text: "it was valid until " + l.Credential.Expires().UTC().Format(time.RFC3339)}
		}
		h.Login.UserName = l.Identity.Name
		h.Login.UserAlias = l.Identity.Alias
		h.Login.SSPI = nil
		h.Claimed = ""
		h.Login.OptionFlags2 &^= tds.LoginIntegratedSecurity
		for i, f := range h.Login.Features {
			if isFedAuth(f) {
				h.Login.Features[i].Data = nil // the feature stays, because the client expects its acknowledgment
			}
		}
		return l, nil
	}
	return nil, nil
}

func isFedAuth(f tds.Feature) bool { return f.ID == tds.FeatureFedAuth }

// Unpooled returns why a login that Authenticate has handled cannot be pooled, or "" if it can.
// Unlike backend.Unpooled, it ignores the FEDAUTH feature, which Authenticate leaves in the login.
func Unpooled(l tds.Login7) (reason string) {
	l.Features = slices.DeleteFunc(slices.Clone(l.Features), isFedAuth)
	return backend.Unpooled(&l)
}
