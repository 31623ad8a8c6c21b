package backend

// Mismatch is the error of a server that is incompatible with the current
// settings. Retrying does not help.
type Mismatch string

func (m Mismatch) Error() string { return string(m) }
