package kerberostest

import (
	"encoding/binary"
	"fmt"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/adtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// DomainUsers is the RID of every user's primary group.
const DomainUsers = 513

// SID returns the SID of a user or group of the realm.
func SID(rid uint32) string { return fmt.Sprintf("S-1-5-21-1-2-3-%d", rid) }

func words(dst []byte, values ...uint32) []byte {
	for _, v := range values {
		dst = binary.LittleEndian.AppendUint32(dst, v)
	}
	return dst
}

// logonInfo encodes a KERB_VALIDATION_INFO (MS-PAC 2.5) that has only SIDs and ASCII names.
func logonInfo(name string, user uint32, groups []uint32) []byte {
	const pointer, domain = 0x20000, "SLUICE"
	groups = append([]uint32{DomainUsers}, groups...)
	b := append(words(nil, pointer), make([]byte, 100)...) // times, names and counters
	if name != "" {
		copy(b[4+48:], words(nil, uint32(2*len(name))*0x10001, pointer+12)) // length, capacity and address
	}
	b = words(b, user, DomainUsers, uint32(len(groups)), pointer+4)
	b = append(b, make([]byte, 28)...)                                 // flags, key and the server's name
	b = words(b, uint32(2*len(domain))*0x10001, pointer+16, pointer+8) // the domain's name and SID
	b = append(b, make([]byte, 60)...)
	if name != "" {
		b = appendName(b, name)
	}
	b = words(b, uint32(len(groups)))
	for _, g := range groups {
		b = words(b, g, 7)
	}
	b = appendName(b, domain)
	b = words(append(words(b, 4), 1, 4, 0, 0, 0, 0, 0, 5), 21, 1, 2, 3)
	b = append(b, make([]byte, -len(b)&7)...)
	return append(words(nil, 0x00081001, 0xcccccccc, uint32(len(b)), 0), b...)
}

func appendName(b []byte, name string) []byte {
	b = words(b, uint32(len(name)), 0, uint32(len(name)))
	for _, c := range []byte(name) {
		b = append(b, c, 0)
	}
	return append(b, make([]byte, -len(b)&3)...)
}

// PAC returns authorization data with a PAC that is signed with key.
func PAC(name string, user uint32, groups []uint32, key types.EncryptionKey) types.AuthorizationData {
	const headers, signature = 8 + 2*16, 16
	e, logon := must(crypto.GetEtype(key.KeyType)), logonInfo(name, user, groups)
	b := words(nil, 2, 0, 6, signature, headers, 0, 1, uint32(len(logon)), headers+signature, 0)
	b = append(words(b, uint32(e.GetHashID()), 0, 0, 0), logon...)
	copy(b[headers+4:], must(e.GetChecksumHash(key.KeyValue, b, keyusage.KERB_NON_KERB_CKSUM_SALT)))
	inner := must(asn1.Marshal(types.AuthorizationData{{ADType: adtype.ADWin2KPAC, ADData: b}}))
	return types.AuthorizationData{{ADType: adtype.ADIfRelevant, ADData: inner}}
}
