package sandbox

import (
	"encoding/binary"
	"fmt"
	"unicode/utf16"

	"sluice.internal/sluice.git/tds"
)

// Entra makes the server accept access tokens, in the LOGIN7 or after FEDAUTHINFO.
type Entra struct {
	Authority string // the URL of the token service in FEDAUTHINFO
	// Verify returns the user whom a token authenticates, or "" to refuse it.
	Verify func(token string) (user string)
}

// entraResource is the SPN in FEDAUTHINFO.
const entraResource = "https://database.windows.net/"

// authenticateToken authenticates a login with the FEDAUTH feature (MS-TDS 2.2.6.4).
func (c *conn) authenticateToken(a *loginResponder, r *packetReader, feature []byte) (user string, err error) {
	const securityToken, msal = 1, 2
	e := c.srv.opts.Entra
	if e == nil {
		return "", a.fail(18456, 14, fmt.Sprintf("Login failed for user '%s'. Reason: This server has no federated authentication.", a.login.UserName))
	}
	var data []byte
	switch {
	case len(feature) > 1 && feature[0]>>1 == securityToken:
		data = feature[1:]
	case len(feature) == 2 && feature[0]>>1 == msal:
		if err := c.send(0, e.info()); err != nil {
			return "", err
		}
		m, err := r.readMessage(tds.MaxLogin7)
		if err != nil {
			return "", err
		}
		if m.typ == tds.PacketFedAuthToken && len(m.payload) > 4 {
			data = m.payload[4:]
		}
	}
	if len(data) < 4 || uint64(binary.LittleEndian.Uint32(data)) > uint64(len(data)-4) {
		return "", fmt.Errorf("%w: malformed access token", errProtocol)
	}
	token := make([]uint16, binary.LittleEndian.Uint32(data)/2)
	for i := range token {
		token[i] = binary.LittleEndian.Uint16(data[4+2*i:])
	}
	if user = e.Verify(string(utf16.Decode(token))); user == "" {
		return "", a.failUser("<token-identified principal>")
	}
	return user, nil
}

// info returns the FEDAUTHINFO token (MS-TDS 2.2.7.12).
func (e *Entra) info() []byte {
	const optionSize = 9
	le, values := binary.LittleEndian, []string{e.Authority, entraResource} // FEDAUTHINFO options 1 and 2
	body, data := le.AppendUint32(nil, uint32(len(values))), []byte(nil)
	for i, v := range values {
		start := len(data)
		for _, u := range utf16.Encode([]rune(v)) {
			data = le.AppendUint16(data, u)
		}
		body = le.AppendUint32(append(body, byte(i+1)), uint32(len(data)-start))
		body = le.AppendUint32(body, uint32(4+optionSize*len(values)+start))
	}
	body = append(body, data...)
	return append(le.AppendUint32([]byte{byte(tds.TokenFedAuthInfo)}, uint32(len(body))), body...)
}
