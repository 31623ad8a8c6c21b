package bucket

import "sluice.internal/sluice.git/actors/bucket/logins"

// FoldName returns the canonical form of a name. SQL Server's usual collations
// ignore case and trailing spaces, so a limit that compared the exact text could
// be bypassed with another spelling.
func FoldName(name string) string { return logins.FoldName(name) }
