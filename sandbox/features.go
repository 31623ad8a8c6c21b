package sandbox

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// Versions of features that SQL Server 2022 has.
const (
	encryptionVersion     = 3
	classificationVersion = 2

	// enclaveVersion is the first column encryption version in which each request has an enclave
	// package.
	enclaveVersion = 2
)

// features returns the acknowledgements of the requested features that the server supports. A
// client disconnects if it receives one for a feature that it did not request.
func (a *loginResponder) features() []tds.Feature {
	if !a.version.AtLeast(tds.V74) {
		return nil
	}
	var fs []tds.Feature
	for _, f := range a.login.Features {
		asked := byte(0)
		if len(f.Data) > 0 {
			asked = f.Data[0]
		}
		switch {
		case f.ID == tds.FeatureSessionRecovery && a.recoveryEnabled():
			fs = append(fs, tds.Feature{ID: f.ID, Data: a.initial})
		case f.ID == tds.FeatureColumnEncryption && asked > 0:
			fs = append(fs, tds.Feature{ID: f.ID, Data: []byte{min(asked, encryptionVersion)}})
		case f.ID == tds.FeatureDataClassification && asked > 0:
			fs = append(fs, tds.Feature{ID: f.ID, Data: []byte{min(asked, classificationVersion), 1}})
		case f.ID == tds.FeatureFedAuth:
			fs = append(fs, tds.Feature{ID: f.ID})
		case f.ID == tds.FeatureUTF8Support:
			fs = append(fs, tds.Feature{ID: f.ID, Data: []byte{1}})
		}
	}
	return fs
}

// encryption returns the negotiated version of column encryption, or 0 for none.
func (a *loginResponder) encryption() byte {
	for _, f := range a.features() {
		if f.ID == tds.FeatureColumnEncryption {
			return f.Data[0]
		}
	}
	return 0
}

// skipEnclave returns the bytes after the enclave package at the start of b.
func skipEnclave(b []byte) ([]byte, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("enclave package: %w", tds.ErrShort)
	}
	n := 2 + int(binary.LittleEndian.Uint16(b))
	if n > len(b) {
		return nil, fmt.Errorf("enclave package: %w", tds.ErrShort)
	}
	return b[n:], nil
}

// decodeBatch reads a SQLBatch.
func (s *session) decodeBatch(payload []byte) (tds.SQLBatch, error) {
	if s.encryption < enclaveVersion {
		return tds.DecodeSQLBatch(payload, s.version)
	}
	h, err := tds.DecodeAllHeaders(payload, s.version)
	if err != nil {
		return tds.SQLBatch{}, err
	}
	text, err := skipEnclave(payload[h.Size:])
	if err != nil {
		return tds.SQLBatch{}, err
	}
	return tds.SQLBatch{Headers: h, Text: tds.DecodeUTF16(text)}, nil
}

// appendColumns appends a COLMETADATA token. If column encryption was negotiated, the token must
// include a table of encryption keys. That table is always empty, because no column is encrypted.
func (s *session) appendColumns(dst []byte, cols []tds.Column) []byte {
	from := len(dst)
	dst = tds.AppendColMetadata(dst, cols, s.version)
	if s.encryption == 0 || len(cols) == 0 {
		return dst
	}
	const at = 3 // offset after the token byte and the column count
	dst = append(dst, 0, 0)
	copy(dst[from+at+2:], dst[from+at:len(dst)-2])
	dst[from+at], dst[from+at+1] = 0, 0
	return dst
}

// decodeColumns reads the columns that a bulk load begins with.
func decodeColumns(b []byte, v tds.Version, encryption byte) ([]tds.Column, int, error) {
	if encryption == 0 {
		return tds.DecodeBulkColumns(b, v)
	}
	if len(b) < 4 {
		return nil, 0, tds.ErrShort
	}
	if keys := binary.LittleEndian.Uint16(b[2:]); keys != 0 {
		return nil, 0, fmt.Errorf("%w: %w", errProtocol, errEncrypted)
	}
	cols, n, err := tds.DecodeBulkColumns(append(append([]byte(nil), b[:2]...), b[4:]...), v)
	return cols, n + 2, err
}
