package spidalias

import "hash/crc32"

// A stored alias names no session on the server. So a program that tests the owners of stored IDs would take every owner
// for dead, even if that program has no alias itself. The fleet therefore knows which applications store aliases.

// Application identifies the programs with one login and application name.
type Application int

// ApplicationOf returns the Application of a login. Its value is the same in every process.
func ApplicationOf(user, name string) Application {
	return Application(crc32.ChecksumIEEE([]byte(user+"\x00"+name)) % blockCount)
}

// NoteStored records that a client of an application has sent its alias to the server.
func (b *Bucket) NoteStored(a Application) {
	if b == nil {
		return
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.storers.has(int(a)) {
		p.storers.add(int(a))
		p.Wake()
	}
}

// Stores reports whether any process is known to have called NoteStored for an application.
func (b *Bucket) Stores(a Application) bool {
	if b == nil {
		return false
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.storers.has(int(a)) || p.othersStorers.has(int(a))
}

// LearnStorers adds the applications in another process's holdings.
func (p *Pool) LearnStorers(h *Holdings) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.othersStorers = p.othersStorers.Union(h.Storers)
}
