// Package entra pools Microsoft Entra ID logins. An access token is treated as a password that only the
// server can verify: its claims say who the client claims to be, and are trusted once a server has
// accepted that exact token. The package checks no signature and contacts no identity endpoint.
package entra

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// signInTimeout is how long a client may take to obtain a token. Its user may have to confirm a prompt.
const signInTimeout = 2 * time.Minute

// Authenticator is the credential.Authenticator for access tokens.
type Authenticator struct {
	aead        cipher.AEAD // encrypts tokens in memory
	authorities authorities
}

// New returns an Authenticator.
func New() *Authenticator {
	// None of these calls can fail with these sizes.
	var key [32]byte
	_, _ = rand.Read(key[:])
	block, _ := aes.NewCipher(key[:])
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return &Authenticator{aead: aead}
}

// Authenticate implements credential.Authenticator.
func (a *Authenticator) Authenticate(ctx context.Context, c *credential.Client) (*credential.Login, error) {
	feature, _ := c.Login.Feature(tds.FeatureFedAuth)
	if c.Login.Integrated() || len(feature) == 0 {
		return nil, nil
	}
	library := feature[0] >> 1
	switch {
	case library != librarySecurityToken && library != libraryMSAL:
		return nil, nil
	case c.TLS == nil:
		return nil, &credential.Error{Kind: credential.Unencrypted, Text: "an Entra ID login must encrypt the whole connection"}
	}
	data := feature[1:]
	if library == libraryMSAL {
		var err error
		if data, err = a.askForToken(ctx, c, data); err != nil {
			return nil, err
		}
	}
	defer clear(data)
	raw, err := decodeToken(data)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(raw)
	t := &token{aead: a.aead, sealed: a.aead.Seal(nil, nil, raw, nil)}
	l := &credential.Login{Credential: t, Proof: string(sum[:])}
	l.Identity, t.expires = identify(raw, sum)
	l.EndsSessions = !t.expires.IsZero()
	if !l.EndsSessions {
		t.expires = time.Now().Add(opaqueLifetime)
	}
	return l, nil
}

// askForToken tells the client where to obtain a token, and returns the client's reply without its
// outer length prefix.
func (a *Authenticator) askForToken(ctx context.Context, c *credential.Client, workflow []byte) ([]byte, error) {
	if len(workflow) != 1 {
		return nil, errMalformed
	}
	to, err := c.Destination()
	if err != nil {
		return nil, err
	}
	info, err := a.authorities.infoFor(ctx, to, workflow[0])
	if err != nil {
		return nil, err
	}
	if err := c.Send(appendLengthPrefixed([]byte{byte(tds.TokenFedAuthInfo)}, info)); err != nil {
		return nil, err
	}
	message, err := c.Receive(tds.PacketFedAuthToken, maxToken, signInTimeout)
	if err != nil {
		return nil, err
	}
	return decodeTokenMessage(message)
}
