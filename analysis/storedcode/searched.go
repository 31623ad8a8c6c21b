package storedcode

// HasSearched reports whether the definitions of any database have been searched. If not, an empty result of
// LoginCallers means nothing.
func (l *Library) HasSearched() bool {
	defer l.lock()()
	for _, c := range l.catalogs {
		if own := c.databases[""]; own != nil && own.status == readable && !c.searchDue.Load() {
			return true
		}
	}
	return false
}
