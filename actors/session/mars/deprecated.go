package mars

// IsBeside reports whether l is a branch.
//
// Deprecated: use [Lane.IsBranch].
func (l *Lane) IsBeside() bool { return l.IsBranch() }

// Besides returns the number of running branches.
//
// Deprecated: use [Lane.Branches].
func (l *Lane) Besides() int { return l.Branches() }

// RanBeside reports whether a branch has completed a response since the last call.
//
// Deprecated: use [Lane.BranchRan].
func (l *Lane) RanBeside() (ran, wrote bool) { return l.BranchRan() }

// LastBeside returns the row count that a branch recorded last.
//
// Deprecated: use [Lane.BranchRowCount].
func (l *Lane) LastBeside() uint16 { return l.BranchRowCount() }
