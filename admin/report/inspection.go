package report

import (
	"slices"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/observation/readiness"
)

// inspectionHelps reports whether f is about idle transactions that pool.inspect_transactions might release.
func inspectionHelps(f readiness.Finding) bool {
	return f.Reason == readiness.ReasonIdleTransaction &&
		slices.ContainsFunc(f.Examples, func(e readiness.Example) bool { return readonly.Explained(e.Object).Inspectable() })
}

// inspectionSaves returns how far inspection might lower the need, if the report recommends it.
func (b *Bucket) inspectionSaves() int {
	if !b.wantsInspection() {
		return 0
	}
	return b.Programs.InspectionSaves
}

// bestP99 returns NeededP99 without the transactions that the recommended inspection might release.
func (o *Observation) bestP99() int {
	if !o.wantsInspection() {
		return o.NeededP99
	}
	return o.NeededP99 - o.Programs.InspectionSavesP99
}

// addInspectionNote recommends pool.inspect_transactions from the findings after observe mode has ended, when no Hint
// does.
func (b *Bucket) addInspectionNote() {
	if !b.Measures() {
		return
	}
	helps := slices.ContainsFunc(b.Apps, func(a readiness.App) bool { return slices.ContainsFunc(a.Findings, inspectionHelps) })
	b.addNoteIf(helps && !b.InspectTransactions,
		"Some idle transactions keep a connection only because they may have written or hold a lock. To release those that do not, set pool.inspect_transactions: true once sluice verify passes.")
}
