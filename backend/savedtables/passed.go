package savedtables

import (
	"crypto/sha256"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/passed"
)

// Export returns the copy for another process of the node.
func (c *Copy) Export() passed.TableCopy {
	p := passed.TableCopy{TDSVersion: uint32(c.format.Version), Encryption: c.format.Encryption, Tables: make([]passed.Table, len(c.tables))}
	for i := range c.tables {
		t := &c.tables[i]
		p.Tables[i] = passed.Table{
			Name: t.name, Features: uint8(t.features), Inserts: uint8(t.inserts),
			Create: t.create, Load: t.load, Index: t.index, Counter: t.counter, Advance: t.advance, Columns: []byte(t.columns),
			Digest: slices.Clone(t.digest[:]), Measure: t.measure, Source: t.source, MaxSize: t.maxSize,
		}
		for _, k := range t.chunks {
			p.Tables[i].Chunks = append(p.Tables[i].Chunks, passed.TableRows{Count: k.rows, Size: k.size, Data: []byte(k.data), Digest: k.digest[:]})
		}
	}
	return p
}

// Import is the reverse of Export, for a client whose connections have the given format.
func Import(p *passed.TableCopy, f Format) (*Copy, error) {
	c := &Copy{format: f, tables: make([]savedTable, len(p.Tables))}
	ok := p.TDSVersion == uint32(f.Version) && p.Encryption == f.Encryption && len(p.Tables) > 0
	for i := 0; ok && i < len(p.Tables); i++ {
		ok = c.tables[i].importFrom(&p.Tables[i])
	}
	if !ok {
		return nil, passed.NotUnderstood("saved tables")
	}
	return c, nil
}

func (t *savedTable) importFrom(p *passed.Table) (ok bool) {
	loadable := len(p.Chunks) == 0 || p.Load != "" && len(p.Columns) > 0
	if !strings.HasPrefix(p.Name, "#") || p.Create == "" || !loadable || len(p.Digest) != sha256.Size ||
		Features(p.Features)&^allFeatures != 0 || Inserts(p.Inserts) > IdentityInserts {
		return false
	}
	*t = savedTable{
		provedTable: provedTable{
			name: p.Name, digest: [sha256.Size]byte(p.Digest), measure: p.Measure, source: p.Source, maxSize: p.MaxSize, features: Features(p.Features),
		},
		create: p.Create, load: p.Load, index: p.Index, counter: p.Counter, advance: p.Advance, columns: string(p.Columns),
		inserts: Inserts(p.Inserts), chunks: make([]chunk, len(p.Chunks)),
	}
	for i, k := range p.Chunks {
		if k.Count <= 0 || k.Size < k.Count || k.Size > MaxBytes || len(k.Data) == 0 || len(k.Digest) != sha256.Size {
			return false
		}
		t.chunks[i] = chunk{rows: k.Count, size: k.Size, data: string(k.Data), digest: [sha256.Size]byte(k.Digest)}
	}
	return true
}
