package telemetry

// Exports for the tests that run nodes. Those are in an external package, because node imports this
// one.
var (
	ByFamily   = familiesByName
	FamilyOf   = familyOf
	SampleName = sampleName
)
