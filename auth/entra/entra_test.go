package entra

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

func toUTF16(s string) (b []byte) {
	for _, c := range []byte(s) {
		b = append(b, c, 0)
	}
	return b
}

func jwt(claims, signature string) string {
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte("{"+claims+"}")) + "." + signature
}

func identityOf(token string) credential.Identity {
	id, _ := identify(toUTF16(token), sha256.Sum256([]byte(token)))
	return id
}

const user = `"tid":"t","oid":"o","exp":2000000000`

func TestNames(t *testing.T) {
	for claims, want := range map[string]string{
		user + `,"upn":"a@x","appid":"c"`:                          "a@x",
		user + `,"appid":"c"`:                                      "c@t",
		user + `,"azp":"c"`:                                        "c@t",
		user + `,"appid":"c","scp":"s","preferred_username":"a@x"`: "o@t",
		user + `,"upn":"sa"`:                                       "o@t",
		user + `,"UPN":"a@x"`:                                      "o@t",
		user + `,"upn":"a@x\n"`:                                    "",
		user + `,"upn":"a@` + strings.Repeat("x", maxName) + `"`:   "",
		`"tid":"t","exp":2000000000,"upn":"a@x"`:                   "",
		`"tid":"t","oid":"o","upn":"a@x"`:                          "",
	} {
		if got := identityOf(jwt(claims, "s")).Name; got != want {
			t.Errorf("%s has the name %q, want %q", claims, got, want)
		}
	}
}

func TestWhichTokensShareConnections(t *testing.T) {
	base := identityOf(jwt(user+`,"groups":["a","b"]`, "1")).Key
	if identityOf(jwt(`"groups":["b","a"],"exp":1900000000,"oid":"o","tid":"t","uti":"x"`, "2")).Key != base {
		t.Error("two tokens of one identity have different keys")
	}
	for _, claim := range permissionClaims {
		if identityOf(jwt(user+`,"groups":["a","b"],"`+claim+`":"other"`, "1")).Key == base {
			t.Errorf("%s is not part of the key", claim)
		}
	}
	for name, token := range map[string]func(signature string) string{
		"too many groups": func(s string) string { return jwt(user+`,"_claim_names":{"groups":"src1"}`, s) },
		"four parts":      func(s string) string { return jwt(user, s) + ".x" },
		"a prefix":        func(s string) string { return "Bearer " + jwt(user, s) },
		"opaque":          func(s string) string { return s },
	} {
		if identityOf(token("1")).Key == identityOf(token("2")).Key {
			t.Errorf("%s: different tokens have one key", name)
		}
	}
}

// scriptedConn is a client's connection with a fixed input.
type scriptedConn struct {
	net.Conn
	in *bytes.Reader
}

func (s scriptedConn) Read(b []byte) (int, error) { return s.in.Read(b) }
func (scriptedConn) Write(b []byte) (int, error)  { return len(b), nil }
func (scriptedConn) SetDeadline(time.Time) error  { return nil }

var verified = credential.Server{Encrypted: true, Verified: true}

// challengingServer returns a server that responds to each probe with a challenge, and counts the probes.
func challengingServer(server string, probes *int) credential.Destination {
	return credential.Destination{Bucket: "b", Server: server, Probe: func(ctx context.Context, c credential.Credential) error {
		*probes++
		e, err := c.Begin(ctx, verified, new(tds.Login7))
		if err == nil {
			_, err = e.Challenge(tds.TokenFedAuthInfo, []byte(server))
		}
		if errors.Is(err, credential.ErrProbed) {
			return nil
		}
		return err
	}}
}

func authenticate(a *Authenticator, feature, input []byte) (*credential.Login, error) {
	return a.Authenticate(context.Background(), &credential.Client{
		Login: &tds.Login7{Features: []tds.Feature{{ID: tds.FeatureFedAuth, Data: feature}}},
		Conn:  scriptedConn{in: bytes.NewReader(input)}, TLS: new(tls.ConnectionState),
		Destination: func() (credential.Destination, error) { return challengingServer("s", new(int)), nil },
	})
}

func inLogin(token string) []byte {
	return appendLengthPrefixed([]byte{librarySecurityToken << 1}, toUTF16(token))
}

func TestAuthorityIsCachedForEachServer(t *testing.T) {
	var as authorities
	failing := credential.Destination{Bucket: "b", Server: "one", Probe: func(context.Context, credential.Credential) error { return errMalformed }}
	if _, err := as.infoFor(t.Context(), failing, 1); err == nil {
		t.Error("a failed probe has succeeded")
	}
	probes := 0
	for _, server := range []string{"one", "one", "two", "two"} {
		if info, err := as.infoFor(t.Context(), challengingServer(server, &probes), 1); err != nil || string(info) != server {
			t.Errorf("got %q, %v from %s", info, err, server)
		}
	}
	if probes != 2 {
		t.Errorf("%d probes of two servers", probes)
	}
}

func TestTokenGoesOnlyToAVerifiedServerThatAcknowledgesIt(t *testing.T) {
	secret := jwt(user, "signature")
	l, err := authenticate(New(), inLogin(secret), nil)
	if err != nil {
		t.Fatal(err)
	}
	if shown := fmt.Sprintf("%v %+v %s", l, l.Credential, l.Credential.(*token).sealed); strings.Contains(strings.ReplaceAll(shown, "\x00", ""), "signature") {
		t.Error("the token is readable")
	}
	for _, to := range []credential.Server{{Encrypted: true}, {Verified: true}} {
		var login tds.Login7
		if _, err := l.Credential.Begin(t.Context(), to, &login); err == nil || login.Features != nil {
			t.Errorf("the token is sent to %+v", to)
		}
	}
	login, to := tds.Login7{UserName: "a@x", Features: []tds.Feature{{ID: tds.FeatureFedAuth}}}, verified
	to.PreLogin.FedAuthRequired = 1
	e, err := l.Credential.Begin(t.Context(), to, &login)
	want := inLogin(secret)
	want[0] |= 1
	if err != nil || login.UserName != "" || len(login.Features) != 1 || !bytes.Equal(login.Features[0].Data, want) {
		t.Fatalf("%v with %v, %v", login, login.Features, err)
	}
	if e.Accepted(nil) == nil || e.Accepted(login.Features) != nil {
		t.Error("a login must succeed exactly if the server acknowledges FEDAUTH")
	}
}

func TestOversizedTokenIsRejected(t *testing.T) {
	large := strings.Repeat("x", maxToken/2+1)
	if _, err := authenticate(New(), inLogin(large), nil); !errors.Is(err, errMalformed) {
		t.Errorf("in the login: %v", err)
	}
	if _, err := authenticate(New(), []byte{libraryMSAL << 1, 1}, inMessage(large)); !errors.Is(err, tds.ErrMessageTooLong) {
		t.Errorf("in a message: %v", err)
	}
}

func inMessage(token string) []byte {
	return tds.AppendMessage(nil, tds.PacketFedAuthToken, 0, 0, tds.DefaultPacketSize, appendLengthPrefixed(nil, appendLengthPrefixed(nil, toUTF16(token))))
}

func FuzzAuthenticate(f *testing.F) {
	f.Add(inLogin(jwt(user, "s")), []byte(nil))
	f.Add(append(inLogin("opaque"), make([]byte, nonceSize)...), []byte(nil))
	f.Add([]byte{libraryMSAL << 1, 1}, inMessage(jwt(user, "s")))
	f.Add([]byte{librarySecurityToken << 1, 0xFF, 0xFF, 0xFF, 0xFF}, []byte(nil))
	a := New()
	f.Fuzz(func(t *testing.T, feature, input []byte) {
		l, err := authenticate(a, feature, input)
		if l != nil && (err != nil || l.Proof == "" || l.Identity.Key == "" || l.Credential.Expires().IsZero()) {
			t.Errorf("%+v, %v", l, err)
		}
	})
}

func FuzzClaims(f *testing.F) {
	f.Add(user + `,"upn":"a@x","groups":["a"]`)
	f.Add(`"exp":1e99,"tid":{},"oid":null,"groups":[1]`)
	f.Fuzz(func(t *testing.T, claims string) {
		id := identityOf(jwt(claims, "s"))
		if !strings.HasPrefix(id.Key, "entra ") || len(id.Name) > maxName || id.Name != "" && !strings.Contains(id.Name, "@") {
			t.Errorf("%+v", id)
		}
	})
}
