package storedcode

import "sluice.internal/sluice.git/actors/statement"

// These methods serve callers that wait for the catalog however long it takes.

// Lend makes a login the one that reads the client's place.
func (k *Client) Lend(login Login) {
	defer k.view.lib.lock()()
	k.view.use(login)
}

// Check checks the database for changes, and returns when that has succeeded or failed.
func (k *Client) Check() {
	l := k.view.lib
	unlock := l.lock()
	c := k.view.use(nil)
	c.checkDue = true
	p := l.submit(&c.read, requested)
	unlock()
	if p.done != nil {
		<-p.done
	}
	k.Read(nil)
}

// Read returns when one attempt has been made to read some code.
func (k *Client) Read(refs []statement.Reference) { k.view.await(refs, k.event, nil) }

// maxStages bounds the stages of one attempt: a check, a change of catalog, the default schema, the
// definitions, a search, and some repetitions after changes.
const maxStages = 16

// await is Read for a view. It returns early when stop is closed.
func (v *View) await(refs []statement.Reference, event uint64, stop <-chan struct{}) {
	l := Lookup{view: v, refs: refs, event: event}
	for stage := 0; stage < maxStages && l.advance(); stage++ {
		select {
		case <-l.pending.done:
		case <-stop:
			return
		}
	}
}
