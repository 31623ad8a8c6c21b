package pause

// Unsaved describes the pauses that are in force or have ended, but are not in the node's own files yet. Run repeats
// those saves. Health reports the same for the pauses of tenants.
func (p *Pauses) Unsaved() (problems []string) {
	if failure := p.buckets.failure.Load(); failure != nil {
		problems = append(problems, "the pauses of buckets are not saved in limits.state_dir, so a restart could undo a PAUSE or RESUME: "+*failure)
	}
	if failure := p.list.failure.Load(); failure != nil {
		problems = append(problems, "the pauses of applications and addresses are not saved in limits.state_dir, so only Redis and the running nodes have them: "+*failure)
	}
	return problems
}
