package kerberos

import (
	"crypto/md5" // RFC 4121 4.1.1.2 prescribes MD5
	"crypto/tls"
	"encoding/binary"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// binding is the hash of a GSS-API channel binding. The zero value means none.
type binding [md5.Size]byte

// hashBinding hashes a binding that has no addresses (RFC 4121 4.1.1.2).
func hashBinding(prefix string, data []byte) binding {
	b := binary.LittleEndian.AppendUint32(make([]byte, 16), uint32(len(prefix)+len(data)))
	return md5.Sum(append(append(b, prefix...), data...))
}

// uniqueBinding returns the binding that SQL Server's Extended Protection uses. TLS 1.3 has none.
func uniqueBinding(state *tls.ConnectionState) binding {
	if state == nil || len(state.TLSUnique) == 0 {
		return binding{}
	}
	return hashBinding("tls-unique:", state.TLSUnique)
}

// clientBinding returns the binding that a client on this connection must send, if it sends one.
func clientBinding(state *tls.ConnectionState) binding {
	if state.Version < tls.VersionTLS13 {
		return uniqueBinding(state)
	}
	exported, err := state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32) // RFC 9266
	if err != nil {
		return binding{}
	}
	return hashBinding("tls-exporter:", exported)
}

// Flags of a GSS-API checksum (RFC 4121 4.1.1.1).
const (
	gssMutual   = 2
	gssReplay   = 4
	gssSequence = 8
)

func gssChecksum(b binding, flags uint32) types.Checksum {
	sum := append(binary.LittleEndian.AppendUint32(nil, md5.Size), b[:]...)
	return types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: binary.LittleEndian.AppendUint32(sum, flags)}
}

// parseGSSChecksum ignores the forwarded credentials that can follow the flags, so a client's
// ticket-granting ticket is never decrypted or kept.
func parseGSSChecksum(c types.Checksum) (b binding, flags uint32, ok bool) {
	if c.CksumType != chksumtype.GSSAPI || len(c.Checksum) < 24 || binary.LittleEndian.Uint32(c.Checksum) != md5.Size {
		return binding{}, 0, false
	}
	return binding(c.Checksum[4:20]), binary.LittleEndian.Uint32(c.Checksum[20:]), true
}
