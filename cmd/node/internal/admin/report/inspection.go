package report

import (
	"slices"

	"sluice.internal/sluice.git/internal/pooling/readiness"
	"sluice.internal/sluice.git/internal/pooling/readonly"
)

// inspectionHelps reports whether f is about idle transactions that pool.inspect_transactions might release.
func inspectionHelps(f readiness.Finding) bool {
	return f.Reason == readiness.ReasonIdleTransaction &&
		slices.ContainsFunc(f.Examples, func(e readiness.Example) bool { return readonly.Explained(e.Object).Inspectable() })
}

// addInspectionNote recommends pool.inspect_transactions where that setting is off and might help. This is a note
// rather than a Step, because the setting needs an extra permission and a run of sluice verify.
func (b *Bucket) addInspectionNote() {
	helps := slices.ContainsFunc(b.Apps, func(a readiness.App) bool { return slices.ContainsFunc(a.Findings, inspectionHelps) })
	b.addNoteIf(helps && !b.InspectTransactions,
		"Some idle transactions keep a connection only because they may have written or hold a lock. To release those that do not, set pool.inspect_transactions: true once sluice verify passes.")
	b.addNoteIf(helps && b.InspectTransactions && b.isObserved(),
		"The estimate does not include pool.inspect_transactions, which may release more idle transactions.")
}
