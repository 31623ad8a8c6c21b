package statement

// NewScan returns a Scan for a client with settings s.
func (j Judge) NewScan(k Kind, s Settings) *Scan {
	c := new(Scan)
	c.Begin(j, k, s)
	return c
}
