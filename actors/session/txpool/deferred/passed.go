package deferred

import "sluice.internal/sluice.git/internal/passed"

// Export returns a deferred or released transaction, for another process of the node.
func (t *Transaction) Export() passed.Transaction {
	o := t.options()
	return passed.Transaction{Deferred: true, Released: o.released, Inspected: o.inspected, Descriptor: t.client, Isolation: o.isolation, Name: o.name}
}

// Import is the reverse of Export. A descriptor from another process is not a valid Timestamp in this one, so the
// transaction counts as begun at the time of the import.
func Import(p *passed.Transaction) Transaction {
	o := options{isolation: p.Isolation, name: p.Name, released: p.Released, inspected: p.Inspected}
	return Transaction{client: p.Descriptor, began: nextTimestamp(), requested: o.intern()}
}
