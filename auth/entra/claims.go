package entra

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"sluice.internal/sluice.git/auth/credential"
)

// opaqueLifetime is how long after a login a token is used if its expiry cannot be read. Entra ID's
// default is 60 to 90 minutes.
const opaqueLifetime = time.Hour

// maxName bounds a name in bytes. A user principal name has at most 113 characters.
const maxName = 256

// permissionClaims are the claims that can affect what a server permits. Tokens that agree in all of
// them share connections.
var permissionClaims = []string{"iss", "aud", "tid", "oid", "appid", "azp", "groups", "roles", "wids"}

// claims are the members of a JSON Web Token's payload. Unlike a struct, a map matches names exactly.
type claims map[string]json.RawMessage

// identify reads the identity and the expiry from a token, without verifying them. The expiry is
// zero if the token has none.
//
// If the claims do not fully describe the identity, the identity's Key is made from sum, the hash
// of the token. Only clients with exactly this token then share connections.
func identify(raw []byte, sum [sha256.Size]byte) (id credential.Identity, expires time.Time) {
	c := decodeClaims(raw)
	id.Key = "entra token " + hex.EncodeToString(sum[:])
	var seconds uint32
	if json.Unmarshal(c["exp"], &seconds) != nil {
		return id, expires
	}
	expires = time.Unix(int64(seconds), 0)
	if c.text("tid") == "" || c.text("oid") == "" {
		return id, expires
	}
	id.Name = c.name()
	if c["_claim_names"] != nil || c["hasgroups"] != nil { // the user has too many groups to list them
		return id, expires
	}
	hash := sha256.New()
	for _, name := range permissionClaims {
		value := []byte(c[name])
		if list := c.list(name); list != nil {
			value, _ = json.Marshal(list) // marshaling strings cannot fail
		}
		hash.Write(appendLengthPrefixed(nil, value))
	}
	id.Key = "entra " + hex.EncodeToString(hash.Sum(nil))
	return id, expires
}

// decodeClaims returns nil unless raw is exactly one signed JSON Web Token in UTF-16. Anything more
// lenient might read other claims than those which the server verifies.
func decodeClaims(raw []byte) (c claims) {
	if len(raw)%2 != 0 {
		return nil
	}
	text := make([]byte, len(raw)/2)
	defer clear(text)
	for i := range text {
		if text[i] = raw[2*i]; raw[2*i+1] != 0 || !isTokenCharacter(text[i]) {
			return nil
		}
	}
	parts := bytes.SplitN(text, []byte("."), 4)
	if len(parts) != 3 || len(parts[0]) == 0 || len(parts[2]) == 0 {
		return nil
	}
	payload, err := base64.RawURLEncoding.Strict().AppendDecode(nil, parts[1])
	if err != nil || json.Unmarshal(payload, &c) != nil {
		return nil
	}
	return c
}

func isTokenCharacter(b byte) bool {
	letter := 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
	digit := '0' <= b && b <= '9'
	return letter || digit || b == '-' || b == '_' || b == '.'
}

// text returns "" unless the claim is a string.
func (c claims) text(name string) (s string) {
	_ = json.Unmarshal(c[name], &s)
	return s
}

// list returns a claim's strings in sorted order, or nil if it is not a list of strings.
func (c claims) list(name string) (l []string) {
	if json.Unmarshal(c[name], &l) != nil {
		return nil
	}
	slices.Sort(l)
	return l
}

// name returns a user's principal name, or else an id and the tenant. Claims such as
// preferred_username and email are not used, because a user or another tenant can choose them.
func (c claims) name() string {
	name := c.text("upn")
	switch {
	case strings.Contains(name, "@"):
	case c["scp"] != nil: // a user, such as a guest, whom the application id would not identify
		name = c.text("oid") + "@" + c.text("tid")
	default:
		name = cmp.Or(c.text("appid"), c.text("azp"), c.text("oid")) + "@" + c.text("tid")
	}
	if len(name) > maxName || strings.ContainsFunc(name, func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }) {
		return ""
	}
	return name
}
