package tsql

import (
	"maps"
	"slices"
	"strconv"
	"time"
)

// backupStmt is BACKUP DATABASE or RESTORE DATABASE. A backup is a copy of the database,
// outside the catalog, that lasts until the engine is closed; no file is written.
type backupStmt struct {
	stmtPos
	name, device        string
	restore, noRecovery bool
}

func (p *parser) backup(at stmtPos) (stmt, error) {
	verb := p.advance().upper
	s := &backupStmt{stmtPos: at, restore: verb == "RESTORE"}
	unsupported := errUnsupported("this form of " + verb).line(at.line)
	if !p.acceptWords("DATABASE") {
		return nil, unsupported
	}
	var err error
	if s.name, err = p.ident(); err != nil {
		return nil, unsupported
	}
	if p.acceptWords("TO") || p.acceptWords("FROM") || !s.restore {
		if !p.acceptWords("DISK") || !p.acceptOp("=") || p.cur().kind != tokString && p.cur().kind != tokNString {
			return nil, unsupported
		}
		s.device = p.advance().text
	}
	for more := p.acceptWords("WITH"); more; more = p.acceptOp(",") {
		switch p.advance().upper {
		case "NORECOVERY":
			s.noRecovery = true
		case "RECOVERY", "REPLACE", "INIT", "COPY_ONLY":
		default:
			return nil, unsupported
		}
	}
	return s, nil
}

func (r *runner) backupOrRestore(x *backupStmt) error {
	d := r.s.eng.cat.db(x.name)
	switch {
	case r.s.tran.count > 0:
		return errf(3021, "Cannot perform a backup or restore operation within a transaction.").state(0)
	case x.restore && x.device != "":
		return r.restoreDatabase(x)
	case d == nil:
		return errNoDatabase(x.name)
	case !x.restore:
		return r.backupDatabase(d, x.device)
	case d.state.Load() != stateRestoring:
		return errf(3153, "The database is already fully recovered.")
	case !x.noRecovery:
		d.state.Store(stateOnline)
	}
	return nil
}

func (r *runner) backupDatabase(d *database, device string) error {
	if err := d.checkOnline(); err != nil {
		return err
	}
	backup, err := r.copyDatabase(d, d.name)
	if err != nil {
		return err
	}
	r.message(errf(3014, "BACKUP DATABASE successfully processed into this embedded server's memory. No file was written.").class(0))
	if old, ok := r.s.eng.backups.Swap(device, backup); ok {
		return r.dropRows(old.(*database))
	}
	return nil
}

func (r *runner) restoreDatabase(x *backupStmt) error {
	c := r.s.eng.cat
	backup, ok := r.s.eng.backups.Load(x.device)
	if !ok {
		return errf(3201, "Cannot open backup device '%s'. Operating system error 2(The system cannot find the file specified.).", x.device).state(2)
	}
	inUse := errf(3101, "Exclusive access could not be obtained because the database is in use.")
	old, _ := c.addDB(x.name, time.Now().UTC(), stateRestoring)
	if !r.closeDatabase(old, stateRestoring, false) {
		return inUse
	}
	next, err := r.copyDatabase(backup.(*database), old.name)
	if err != nil {
		return err
	}
	next.created = old.created
	if x.noRecovery {
		next.state.Store(stateRestoring)
	}
	if !c.replaceDB(old, next) {
		return inUse
	}
	return r.dropRows(old)
}

// copyDatabase copies a database and its rows, without adding the copy to the catalog.
func (r *runner) copyDatabase(d *database, name string) (next *database, err error) {
	c := r.s.eng.cat
	err = r.s.write(r.ctx, true, func(st *store) error {
		next = c.copyDefinitions(d, name)
		sources := map[*table]string{}
		for _, o := range next.objects {
			if t, ok := o.(*table); ok {
				sources[t], t.store = t.store, storeName(c.newID(), false)
				for i, k := range t.keys {
					t.keys[i] = modifiedCopy(k, func(k *index) { k.sql = "i" + strconv.FormatInt(c.newID(), 10) })
				}
			}
		}
		inserts := "PRAGMA defer_foreign_keys=ON"
		for t, source := range sources {
			if err := r.createStore(st, t); err != nil {
				return err
			}
			all := make([]int, len(t.cols))
			for i := range all {
				all[i] = i
			}
			inserts += ";INSERT INTO " + t.store + " SELECT " + t.sqlCols(all) + " FROM " + source
		}
		return r.s.storeError(r.ctx, execute(st.c, inserts))
	})
	return next, err
}

// copyDefinitions copies a database's definitions, without adding the copy to the catalog.
// Its tables share their rows with the original, and objects keep their IDs and dates.
func (c *catalog) copyDefinitions(d *database, name string) *database {
	c.mu.RLock()
	defer c.mu.RUnlock()
	next := &database{
		name: name, properties: slices.Clone(d.properties), schemas: maps.Clone(d.schemas),
		viewDefinition: maps.Clone(d.viewDefinition), objects: map[string]any{},
	}
	next.singleUser.Store(d.singleUser.Load())
	next.aliases.Store(d.aliases.Load())
	for _, a := range d.accounts {
		next.accounts = append(next.accounts, modifiedCopy(a, func(a *account) { a.members = slices.Clone(a.members) }))
	}
	for key, o := range d.objects {
		next.objects[key] = copyObject(o, next)
	}
	return next
}

func copyObject(o any, d *database) any {
	switch x := o.(type) {
	case *table:
		t := x.clone()
		t.db, t.identity = d, x.identity.clone()
		return t
	case *sequence:
		return modifiedCopy(x, func(x *sequence) { x.db, x.numbers = d, x.numbers.clone() })
	case *view:
		return modifiedCopy(x, func(x *view) { x.db = d })
	case *proc:
		return modifiedCopy(x, func(x *proc) { x.db = d })
	case *trigger:
		return modifiedCopy(x, func(x *trigger) { x.db = d })
	case *function:
		return modifiedCopy(x, func(x *function) { x.db = d })
	case *synonym:
		return modifiedCopy(x, func(x *synonym) { x.db = d })
	case *tableType:
		return modifiedCopy(x, func(x *tableType) { x.db = d })
	case *aliasType:
		return modifiedCopy(x, func(x *aliasType) { x.db = d })
	}
	return o
}

// modifiedCopy returns a shallow copy of original, after applying change to the copy.
func modifiedCopy[T any](original *T, change func(*T)) *T {
	next := *original
	change(&next)
	return &next
}

func (i *identity) clone() *identity {
	if i == nil {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	return &identity{seed: i.seed, inc: i.inc, last: i.last, used: i.used, base: i.base}
}
