package storedcode

import (
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// These methods are for callers that wait for catalog reads without a timeout.

// Lend supplies the login with which the code of the client's Place is read. It then waits for the
// attempts already in progress. Those may fail because they began without the login, so Lend clears
// their backoff.
func (k *Client) Lend(login Login) {
	v := k.view
	unlock := v.lib.lock()
	c := v.use(login)
	unlock()
	for _, t := range []*task{&c.read, &c.search, &v.schemaTask} {
		unlock = v.lib.lock()
		p := t.progress()
		unlock()
		p.wait()
		unlock = v.lib.lock()
		t.retryAt = time.Time{}
		unlock()
	}
}

func (p progress) wait() {
	if p.done != nil {
		<-p.done
	}
}

// Check checks the database for changes, and asks for the default schema if that is needed. It
// returns when both have succeeded or failed.
func (k *Client) Check() {
	l := k.view.lib
	unlock := l.lock()
	p := k.view.use(nil).submitCheck(requested)
	unlock()
	p.wait()
	k.Read(nil)
	if n := k.view.current.Load().names.Load(); n != nil {
		if _, known := k.view.defaultSchema(n); !known {
			unlock = l.lock()
			p = l.submit(&k.view.schemaTask, requested)
			unlock()
			p.wait()
		}
	}
}

// Read returns when one attempt has been made to read the code that refs name.
func (k *Client) Read(refs []statement.Reference) {
	l := Lookup{view: k.view, refs: refs, event: k.event}
	for stage := 0; stage < maxStages && l.advance(); stage++ {
		l.pending.wait()
	}
}
