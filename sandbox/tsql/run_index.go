package tsql

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

func (r *runner) createStoreIndex(st *store, t *table, k *index) error {
	var cols []string
	for i, c := range k.cols {
		s := t.cols[c].sql
		if i < len(k.desc) && k.desc[i] {
			s += " DESC"
		}
		cols = append(cols, s)
	}
	unique := ""
	if k.unique {
		unique = "UNIQUE "
	}
	where := ""
	if k.filter != "" {
		where = " WHERE " + k.filter
	}
	schema, name, _ := strings.Cut(t.store, ".")
	err := st.control("CREATE " + unique + "INDEX " + schema + "." + k.sql + " ON " + name + "(" + strings.Join(cols, ",") + ")" + where)
	if err != nil && strings.Contains(err.Error(), "UNIQUE constraint failed") {
		return errf(1505, "The CREATE UNIQUE INDEX statement terminated because a duplicate key was found for the object name '%s' and the index name '%s'.", t.shortName(), k.name).terminates()
	}
	return r.s.storeError(r.ctx, err)
}

func (r *runner) createIndex(x *createIndexStmt) error {
	t, err := r.target(x.table)
	if err != nil {
		if numberOf(err) == 208 {
			return errf(1088, `Cannot find the object "%s" because it does not exist or you do not have permissions.`, x.table.full()).state(12)
		}
		return err
	}
	n := t.clone()
	k, err := r.addIndex(n, x)
	if err != nil {
		return err
	}
	return r.s.writeTable(r.ctx, t, func(st *store) error {
		if err := r.createStoreIndex(st, t, k); err != nil {
			return err
		}
		r.replace(t, n)
		return nil
	})
}

// addIndex adds an index to the definition of a table.
func (r *runner) addIndex(t *table, x *createIndexStmt) (k *index, err error) {
	k = &index{name: x.name, unique: x.unique, ignoreDuplicates: x.ignores(), sql: "i" + strconv.FormatInt(r.s.eng.cat.newID(), 10)}
	k.clustered, k.filterText, k.indexStorage = x.clustered, x.whereText, x.indexStorage
	for _, old := range t.keys {
		if strings.EqualFold(old.name, x.name) {
			return nil, errf(1913, "The operation failed because an index or statistics with name '%s' already exists on table '%s'.", x.name, cmp.Or(x.table.full(), t.name))
		}
	}
	for i, name := range slices.Concat(x.names, x.included) {
		switch n, c := t.col(name); {
		case c == nil:
			return nil, abortf(1911, "Column name '%s' does not exist in the target table or view.", name)
		case i < len(x.names):
			k.cols, k.desc = append(k.cols, n), append(k.desc, x.cols[i].desc)
		default:
			k.included = append(k.included, n)
		}
	}
	if x.where != nil && k.unique {
		if k.filter, err = r.indexFilter(t, x.where); err != nil {
			return nil, err
		}
	}
	if k.clustered {
		t.uncluster()
	}
	t.keys = append(t.keys, k)
	return k, nil
}

// uncluster makes room for a new clustered index. In CREATE TABLE, an explicit one takes precedence over the
// primary key. Elsewhere SQL Server would refuse the second.
func (t *table) uncluster() {
	for i, k := range t.keys {
		next := *k
		next.clustered = false
		t.keys[i] = &next
	}
}

func (r *runner) dropIndex(x *dropStmt, n, on tableName) error {
	t, _, err := r.s.lookup(r.f, on)
	if err != nil {
		return err
	}
	if t != nil {
		for i, k := range t.keys {
			if strings.EqualFold(k.name, n.name) && !k.constraint {
				next := t.clone()
				next.keys = append(next.keys[:i], next.keys[i+1:]...)
				return r.s.writeTable(r.ctx, t, func(st *store) error {
					schema, _, _ := strings.Cut(t.store, ".")
					r.replace(t, next)
					return r.s.storeError(r.ctx, st.control("DROP INDEX "+schema+"."+k.sql))
				})
			}
		}
	}
	if x.exists {
		return nil
	}
	return errDrop("index", on.full()+"."+n.name)
}

// replace replaces a table's definition.
func (r *runner) replace(old, next *table) {
	s := r.s
	if old.session {
		for i := range s.temps {
			if s.temps[i].t == old {
				s.temps[i].t = next
				s.onRollback(func() {
					for j := range s.temps {
						if s.temps[j].t == next {
							s.temps[j].t = old
						}
					}
				})
			}
		}
		return
	}
	s.onRollback(s.eng.cat.put(old.db, old.schema, old.name, next))
}

// clusteredScan returns the clause that makes SQLite read a #table in the order of its clustered index, if that
// table is all that an outermost query reads.
func clusteredScan(sc *scope) string {
	if len(sc.sources) != 1 || sc.parent != nil && sc.parent.parent != nil {
		return ""
	}
	if t := sc.sources[0].table; t != nil && t.session && strings.HasPrefix(t.name, "#") {
		for _, k := range t.keys {
			if k.clustered && k.filter == "" {
				return " INDEXED BY " + k.sql
			}
		}
	}
	return ""
}
