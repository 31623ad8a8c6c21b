package storedcode

import "sluice.internal/sluice.git/analysis/statement"

// These methods let tests wait for catalog reads without a timeout.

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
