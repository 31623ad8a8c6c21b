package entra

import (
	"encoding/binary"
	"slices"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

// The values of bFedAuthLibrary (MS-TDS 2.2.6.4).
const (
	librarySecurityToken = 1 // the token is in the LOGIN7
	libraryMSAL          = 2 // the client waits for FEDAUTHINFO, and then sends the token
)

// maxToken bounds a token in bytes of UTF-16.
const maxToken = tds.MaxLogin7

// nonceSize is the size of the nonce that may follow a token.
const nonceSize = 32

var errMalformed error = &credential.Error{Kind: credential.Rejected, Text: "the driver sent an empty, oversized or malformed access token"}

// cutLengthPrefixed splits b after its first value, which has a 32-bit length prefix.
func cutLengthPrefixed(b []byte) (value, rest []byte, ok bool) {
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return b[4:end], b[end:], true
}

func appendLengthPrefixed(dst, value []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(value))), value...)
}

// decodeToken returns the token in data, which may end with a nonce. The node sends no nonce, and
// ignores the client's.
func decodeToken(data []byte) ([]byte, error) {
	raw, rest, ok := cutLengthPrefixed(data)
	if !ok || len(raw) == 0 || len(raw) > maxToken || len(rest) != 0 && len(rest) != nonceSize {
		return nil, errMalformed
	}
	return raw, nil
}

// decodeTokenMessage returns the data of a Federated Authentication Token message (MS-TDS 2.2.6.3).
func decodeTokenMessage(payload []byte) ([]byte, error) {
	data, rest, ok := cutLengthPrefixed(payload)
	if !ok || len(rest) != 0 {
		return nil, errMalformed
	}
	return data, nil
}

// setFedAuth makes l a login with a FEDAUTH feature and no other credential. It fails unless the server
// is authenticated, because anyone who has a token can use it, and FEDAUTHINFO tells clients where to
// send their own secrets.
func setFedAuth(l *tds.Login7, to credential.Server, library byte, data []byte) error {
	if !to.Encrypted || !to.Verified {
		return &credential.Error{Kind: credential.Unencrypted, Text: "an Entra ID login needs backend_tls.mode verify-full or strict"}
	}
	options := library<<1 | to.PreLogin.FedAuthRequired&1 // the last bit echoes the server's PRELOGIN
	l.UserName, l.Password = "", ""
	l.Features = append(slices.DeleteFunc(slices.Clone(l.Features), isFedAuth), tds.Feature{ID: tds.FeatureFedAuth, Data: append([]byte{options}, data...)})
	return nil
}

func isFedAuth(f tds.Feature) bool { return f.ID == tds.FeatureFedAuth }
