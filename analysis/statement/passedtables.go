package statement

// Export returns the set for another process of the node.
func (n TableNames) Export() (names []string, all bool) { return n.sorted, n.all }

// ImportTableNames is the reverse of TableNames.Export.
func ImportTableNames(names []string, all bool) TableNames {
	if all {
		return AllTables()
	}
	return TablesNamed(names...)
}
