package serversession

import (
	"testing"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// If these bytes changed, an upgrade would disconnect every client that it passes.
func TestProtocolKeepsItsReleasedFormat(t *testing.T) {
	t.Parallel()
	bits := map[tds.FeatureID]byte{
		tds.FeatureColumnEncryption:   0x01,
		tds.FeatureDataClassification: 0x02,
		tds.FeatureUTF8Support:        0x04,
		tds.FeatureJSONSupport:        0x08,
		tds.FeatureVectorSupport:      0x10,
	}
	for version, high := range map[tds.Version]byte{tds.V71: 0x20, tds.V72: 0x40, tds.V74: 0x80, tds.V80: 0x80} {
		for id := range tds.FeatureID(0xFF) {
			var answer backend.Answer
			answer.PacketSize = 4096
			answer.Ack.Version = version
			answer.Features = []tds.Feature{{ID: id}}
			got, want := ProtocolOf(&answer), [3]byte{0x10, 0x00, high | bits[id]}
			if got.Export() != want || ImportProtocol(want) != got {
				t.Errorf("TDS %v with feature %v: got %x, want %x", version, id, got.Export(), want)
			}
		}
	}
}
