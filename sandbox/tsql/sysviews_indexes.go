package tsql

import "slices"

// indexID is the index_id of key i: 1 for the clustered index, and 2 or more for the others.
func (t *table) indexID(i int) int64 {
	if t.keys[i].clustered {
		return 1
	}
	id := int64(2)
	for _, k := range t.keys[:i] {
		id += boolInt(!k.clustered)
	}
	return id
}

func (t *table) isHeap() bool {
	return !slices.ContainsFunc(t.keys, func(k *index) bool { return k.clustered })
}

func indexRows(s *Session) (rows [][]Value) {
	s.eachTable(func(t *table) {
		if t.isHeap() {
			rows = append(rows, []Value{t.id, nil, int64(0), int64(0), "HEAP"})
		}
		for i, k := range t.keys {
			kind, desc := int64(2), "NONCLUSTERED"
			if k.clustered {
				kind, desc = 1, "CLUSTERED"
			}
			var filter Value
			if k.filterText != "" {
				filter = "(" + k.filterText + ")"
			}
			rows = append(rows, []Value{
				t.id, k.name, t.indexID(i), kind, desc, k.unique, k.primary, k.constraint && !k.primary,
				filter != nil, filter, k.ignoreDuplicates, k.disabled, k.fillFactor, k.padded, !k.noRowLocks, !k.noPageLocks,
			})
		}
	})
	return rows
}

func indexColumnRows(s *Session) (rows [][]Value) {
	s.eachTable(func(t *table) {
		for i, k := range t.keys {
			for j, c := range k.cols {
				rows = append(rows, []Value{t.id, t.indexID(i), int64(j + 1), t.columnID(c), int64(j + 1), int64(0), j < len(k.desc) && k.desc[j], false})
			}
			for j, c := range k.included {
				rows = append(rows, []Value{t.id, t.indexID(i), int64(len(k.cols) + j + 1), t.columnID(c), int64(0), int64(0), false, true})
			}
		}
	})
	return rows
}
