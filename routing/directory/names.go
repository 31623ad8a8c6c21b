package directory

import "iter"

// Names returns the names in the source, in lower case and in no order.
func (m *Mapping) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for key := range m.keys {
			if !yield(DisplayName(key)) {
				return
			}
		}
	}
}
