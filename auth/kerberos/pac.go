package kerberos

import (
	"bytes"
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/adtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/pac"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Types of PAC buffers (MS-PAC 2.4).
const (
	pacLogonInfo       = 1
	pacServerSignature = 6
	pacKDCSignature    = 7
)

// logonName is a user's account name and the NetBIOS name of its domain.
type logonName struct{ domain, account string }

// parseMembership returns the user's account name, SID and sorted group SIDs from a ticket's authorization
// data. All are empty if the KDC issues no groups, as with MIT's KDC.
func parseMembership(data types.AuthorizationData, serviceKey types.EncryptionKey) (name logonName, user string, groups []string, err error) {
	raw, err := findPAC(data)
	if raw == nil || err != nil {
		return name, "", nil, err
	}
	logon, err := verifyPAC(raw, serviceKey)
	if logon == nil || err != nil {
		return name, "", nil, err
	}
	var info pac.KerbValidationInfo
	if err := decode(info.Unmarshal, logon); err != nil {
		return name, "", nil, err
	}
	domain := info.LogonDomainID.String()
	user = fmt.Sprintf("%s-%d", domain, info.UserID)
	groups = append(groups, fmt.Sprintf("%s-%d", domain, info.PrimaryGroupID))
	for _, g := range info.GroupIDs {
		groups = append(groups, fmt.Sprintf("%s-%d", domain, g.RelativeID))
	}
	for _, s := range info.ExtraSIDs {
		groups = append(groups, s.SID.String())
	}
	for _, g := range info.ResourceGroupIDs {
		groups = append(groups, fmt.Sprintf("%s-%d", info.ResourceGroupDomainSID.String(), g.RelativeID))
	}
	if info.UserID == 0 && len(info.ExtraSIDs) > 0 { // MS-PAC 2.5
		user = info.ExtraSIDs[0].SID.String()
	}
	slices.Sort(groups)
	return logonName{info.LogonDomainName.Value, info.EffectiveName.Value}, user, slices.Compact(groups), nil
}

func findPAC(data types.AuthorizationData) (raw []byte, err error) {
	for _, outer := range data {
		if outer.ADType != adtype.ADIfRelevant {
			continue
		}
		var inner types.AuthorizationData
		if err := decode(inner.Unmarshal, outer.ADData); err != nil {
			return nil, err
		}
		for _, e := range inner {
			if e.ADType != adtype.ADWin2KPAC {
				continue
			}
			if raw != nil {
				return nil, errors.New("more than one PAC")
			}
			raw = e.ADData
		}
	}
	return raw, nil
}

// verifyPAC checks the server signature (MS-PAC 2.8.1), and returns the logon information
// if there is any. The ticket's encryption does not authenticate the PAC: a KDC copies a
// client's own authorization data into the ticket.
func verifyPAC(raw []byte, serviceKey types.EncryptionKey) (logon []byte, err error) {
	le := binary.LittleEndian
	if len(raw) < 8 || uint64(le.Uint32(raw)) > uint64(len(raw)-8)/16 {
		return nil, errMalformed
	}
	var signature []byte
	signed := bytes.Clone(raw)
	for i := range int(le.Uint32(raw)) {
		header := raw[8+16*i:]
		kind, size, offset := le.Uint32(header), uint64(le.Uint32(header[4:])), le.Uint64(header[8:])
		if offset > uint64(len(raw)) || size > uint64(len(raw))-offset {
			return nil, errMalformed
		}
		buffer := raw[offset : offset+size]
		switch kind {
		case pacLogonInfo:
			if logon == nil {
				logon = buffer
			}
		case pacServerSignature, pacKDCSignature:
			// The bound keeps a forged header from excluding other data from the signature.
			if size < 4 || size > 32 {
				return nil, errMalformed
			}
			clear(signed[offset+4 : offset+size])
			if kind == pacServerSignature {
				signature = buffer
			}
		}
	}
	// The key selects the algorithm, so that a PAC cannot name an unkeyed checksum.
	e, err := crypto.GetEtype(serviceKey.KeyType)
	if err != nil {
		return nil, err
	}
	want, err := e.GetChecksumHash(serviceKey.KeyValue, signed, keyusage.KERB_NON_KERB_CKSUM_SALT)
	if err != nil || len(signature) < 4+len(want) || !hmac.Equal(signature[4:4+len(want)], want) {
		return nil, errors.New("wrong signature")
	}
	return logon, nil
}
