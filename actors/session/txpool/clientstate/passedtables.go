package clientstate

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/passed"
)

// ErrNoRoomForTables means that an arriving client must stay in the other process for now.
var ErrNoRoomForTables = errors.New("the client's saved tables exceed pool.saved_table_memory, or the new process is near its memory limit")

// Export returns the tables of a client without pins, or nil if it has none. The client keeps them.
func (o OwnTables) Export() *passed.Tables {
	t := o.s.Tables()
	if t == nil || t.Saved == nil {
		return nil
	}
	p := &passed.Tables{
		Copy: t.Saved.Copy.Export(), Statements: map[string]string{},
		Address: t.ProvedFor.Address, Login: t.ProvedFor.Login, Product: t.ProvedFor.Product,
	}
	for _, pin := range t.Saved.pins {
		p.Statements[pin.Name] = pin.Digest
	}
	p.UsedLate, p.AllUsedLate = t.UsedLate.Export()
	return p
}

// Import is the reverse of Export, for a new State whose backends have the given format.
func (o OwnTables) Import(p *passed.Tables, f savedtables.Format) error {
	saved, err := savedtables.Import(&p.Copy, f)
	if err != nil {
		return err
	}
	memory := o.s.login.Policy.TableMemory
	reserved, fits := memory.Adopt(SavedBytes(saved))
	if !fits {
		return ErrNoRoomForTables
	}
	pins := pinsOf(saved.Names(), nil)
	for i := range pins {
		pins[i].Digest = p.Statements[pins[i].Name]
	}
	o.s.calls.ownRare().tables = &Tables{
		Saved: &SavedTables{ID: memory.NewCopyID(), Copy: saved, Memory: reserved, pins: pins},
		Proof: saved.Proof(), ProvedFor: tablestore.Subject{Address: p.Address, Product: p.Product, Login: p.Login, Format: f},
		UsedLate: statement.ImportTableNames(p.UsedLate, p.AllUsedLate),
	}
	return nil
}
