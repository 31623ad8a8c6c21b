package backend

import "sluice.internal/sluice.git/tds"

// Mismatch is the error of a server that is incompatible with the current
// settings. Retrying helps only after one of them has changed.
type Mismatch string

func (m Mismatch) Error() string { return string(m) }

const errLoop Mismatch = "this address leads to Sluice itself; set the bucket's host and port to those of SQL Server"

// Is makes errLoop, the error for an address that leads back to the proxy, match tds.ErrLoop.
func (m Mismatch) Is(target error) bool { return m == errLoop && target == tds.ErrLoop }
