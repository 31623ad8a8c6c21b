package report

import (
	"slices"

	"sluice.internal/sluice.git/actors/session/internal/pins"
	"sluice.internal/sluice.git/analysis/statement"
)

// convertedToSessionPooling reports whether a reload has given the client session pooling. Its pin is then intended, so
// diagnoses and alerts treat it like any session-pooled client.
func (s Status) convertedToSessionPooling() bool {
	return slices.ContainsFunc(s.Pins.Pins(), func(p pins.Info) bool { return p.Reason == statement.SessionPooling.String() })
}
